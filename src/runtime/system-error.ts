/** Inspects errors of Node's built-in modules. Under jest they come from another realm and fail `instanceof Error`. */

/** The error's code, such as `ENOENT`; '' if it has none. */
export function systemErrorCode(error: unknown): string {
  return typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : ''
}
