/** Validates the options that users pass, so that a misspelt one is an error instead of a silent default. */
import { ClientError } from './client-error.ts'

export interface OptionRule {
  /** Completes "must be …". */
  readonly expected: string
  accepts(value: unknown): boolean
}

/** One rule for every option of `Options`. */
export type OptionRules<Options> = { readonly [Name in keyof Options]-?: OptionRule }

export const rule = {
  boolean: { expected: 'true or false', accepts: (value: unknown) => typeof value === 'boolean' },
  text: {
    expected: 'a string that is not empty',
    accepts: (value: unknown) => typeof value === 'string' && value !== '',
  },
  function: { expected: 'a function', accepts: (value: unknown) => typeof value === 'function' },
  object: { expected: 'an object', accepts: (value: unknown) => typeof value === 'object' && value !== null },
  array: { expected: 'an array', accepts: (value: unknown) => Array.isArray(value) },
  signal: {
    expected: 'an AbortSignal',
    accepts: (value: unknown) => typeof (value as Partial<AbortSignal> | null)?.aborted === 'boolean',
  },
  duration: {
    expected: 'a number that is not negative',
    accepts: (value: unknown) => typeof value === 'number' && value >= 0,
  },
  integer: (min: number, max = 2 ** 31 - 1): OptionRule => ({
    expected: `an integer from ${min} to ${max}`,
    accepts: (value) => Number.isInteger(value) && (value as number) >= min && (value as number) <= max,
  }),
  oneOf: (...values: readonly unknown[]): OptionRule => ({
    expected: values.map((value) => JSON.stringify(value)).join(' or '),
    accepts: (value) => values.includes(value),
  }),
  arrayOf: (element: OptionRule): OptionRule => ({
    expected: `an array in which each element is ${element.expected}`,
    accepts: (value) => Array.isArray(value) && value.every((one) => element.accepts(one)),
  }),
  anyOf: (...rules: readonly OptionRule[]): OptionRule => ({
    expected: rules.map(({ expected }) => expected).join(', or '),
    accepts: (value) => rules.some((one) => one.accepts(value)),
  }),
}

export function invalidOption(message: string): ClientError {
  return new ClientError('INVALID_OPTION', message, false)
}

/**
 * Throws INVALID_OPTION. An undefined value counts as absent. `foreignNames` maps the names that other clients use to
 * ours. Values never appear in the message, because they may be secrets.
 */
export function checkOptions<Options extends object>(
  subject: string,
  options: Options,
  rules: OptionRules<Options>,
  foreignNames: Readonly<Record<string, string>> = {},
): void {
  if (!rule.object.accepts(options)) throw invalidOption(`the options of ${subject} must be an object`)
  const known = new Map<string, OptionRule>(Object.entries(rules))
  for (const [name, value] of Object.entries(options)) {
    const found = known.get(name)
    if (found === undefined) {
      const intended = new Map(Object.entries(foreignNames)).get(name) ?? closestName(name, [...known.keys()])
      const remedy = intended === null ? `its options are ${[...known.keys()].join(', ')}` : `use ${intended}`
      throw invalidOption(`${subject} has no option "${name}"; ${remedy}`)
    }
    if (value !== undefined && !found.accepts(value))
      throw invalidOption(`${name} of ${subject} must be ${found.expected}`)
  }
}

/** Throws INVALID_OPTION if one of the named options is absent. */
export function requireOptions<Options extends object>(
  subject: string,
  options: Options,
  ...names: readonly (keyof Options & string)[]
): void {
  const missing = names.find((name) => options[name] === undefined)
  if (missing !== undefined) throw invalidOption(`${subject} needs ${missing}`)
}

/** Recognizes typing errors, Java's dotted names and a missing unit. */
function closestName(name: string, candidates: readonly string[]): string | null {
  const letters = (text: string): string => text.toLowerCase().replace(/[._-]|(in)?ms$/g, '')
  const [best] = candidates
    .map((candidate) => ({ candidate, distance: editDistance(letters(name), letters(candidate)) }))
    .sort((a, b) => a.distance - b.distance)
  return best !== undefined && best.distance <= Math.min(2, name.length / 3) ? best.candidate : null
}

function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index)
  for (const [index, letter] of [...from].entries()) {
    const next = [index + 1]
    for (let at = 0; at < to.length; at++)
      next.push(
        Math.min((next[at] ?? 0) + 1, (row[at + 1] ?? 0) + 1, (row[at] ?? 0) + (letter === to[at] ? 0 : 1)),
      )
    row = next
  }
  return row[to.length] ?? 0
}
