/** The values of the console's API that the browser needs. From the other files here it imports only types. */

export const CSRF_HEADER = 'x-csrf-token'
/** The `error_code` after which the browser fetches its session again, because the console may have restarted. */
export const STALE_CSRF_TOKEN = 40_310

export const COMPATIBILITY_LEVELS = [
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
  'NONE',
] as const
