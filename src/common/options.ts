/** Validates the options that users pass, so that a misspelt one is an error instead of a silent default. */

export interface OptionRule {
  /** Completes "must be …". */
  readonly expected: string
  accepts(value: unknown): boolean
}

/** One rule for every option of `Options`. */
export type OptionRules<Options> = { readonly [Name in keyof Options]-?: OptionRule }

export const rule = {
  boolean: { expected: 'true or false', accepts: (value: unknown) => typeof value === 'boolean' },
  string: { expected: 'a string', accepts: (value: unknown) => typeof value === 'string' },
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

/** Maps the names that other libraries use to ours. A function's advice depends on the value. */
export type ForeignNames = Readonly<Record<string, string | ((value: unknown) => string)>>

export type CheckOptions = <Options extends object>(
  subject: string,
  options: Options,
  rules: OptionRules<Options>,
  foreignNames?: ForeignNames,
) => void

/**
 * Each library throws its own class of error, which `invalid` creates. An undefined value counts as absent. Values
 * never appear in a message, because they may be secrets.
 */
export function optionChecker(invalid: (message: string) => Error): CheckOptions {
  return (subject, options, rules, foreignNames) => {
    if (!rule.object.accepts(options)) throw invalid(`the options of ${subject} must be an object`)

    const known = new Map<string, OptionRule>(Object.entries(rules))
    for (const [name, value] of Object.entries(options)) {
      const found = known.get(name)
      if (found === undefined) {
        const names = [...known.keys()]
        const intended = intendedOption(name, names, foreignNames, value)
        const remedy = intended === null ? `its options are ${names.join(', ')}` : `use ${intended}`
        throw invalid(`${subject} has no option "${name}"; ${remedy}`)
      }
      if (value !== undefined && !found.accepts(value))
        throw invalid(`${name} of ${subject} must be ${found.expected}`)
    }
  }
}

/** Recognizes other libraries' names, typing errors, Java's dotted names and a missing unit. */
export function intendedOption(
  name: string,
  names: readonly string[],
  foreignNames: ForeignNames = {},
  value?: unknown,
): string | null {
  const advice = Object.hasOwn(foreignNames, name) ? foreignNames[name] : undefined
  if (advice !== undefined) return typeof advice === 'string' ? advice : advice(value)
  return closestName(name, names, (text) => text.toLowerCase().replace(/[._-]|(in)?ms$/g, ''))
}

/** The first of the closest candidates, if it is at most two edits away. A short name allows fewer. */
export function closestName(
  name: string,
  candidates: readonly string[],
  simplify = (text: string): string => text,
): string | null {
  const distances = candidates.map((candidate) => editDistance(simplify(name), simplify(candidate)))
  const least = Math.min(...distances)
  return least <= Math.min(2, name.length / 3) ? (candidates[distances.indexOf(least)] as string) : null
}

/** Levenshtein distance. */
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
