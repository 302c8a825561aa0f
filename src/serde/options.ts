/** Validates options, so that a misspelt one is an error instead of a silent default. */

export type OptionRule = readonly [expected: string, accepts: (value: unknown) => boolean]

export const rule = {
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  text: ['a string', (value) => typeof value === 'string'],
  object: ['an object', (value) => typeof value === 'object' && value !== null],
  array: ['an array', Array.isArray],
  count: ['a non-negative integer', (value) => Number.isSafeInteger(value) && (value as number) >= 0],
  positive: [
    'a positive 32-bit integer',
    (value) => typeof value === 'number' && (value | 0) === value && value > 0,
  ],
} as const satisfies Record<string, OptionRule>

/** Values never appear in the message, because they may be secrets. */
export function checkOptions<Options extends object>(
  subject: string,
  options: Options,
  rules: { readonly [Name in keyof Options]-?: OptionRule },
): void {
  if (!rule.object[1](options)) throw new TypeError(`The options of ${subject} must be an object`)
  const known = new Map<string, OptionRule>(Object.entries(rules))
  for (const [name, value] of Object.entries(options)) {
    const [expected, accepts] = known.get(name) ?? []
    if (!accepts)
      throw new TypeError(
        `${subject} has no option "${name}"; its options are ${[...known.keys()].join(', ')}`,
      )
    if (value !== undefined && !accepts(value))
      throw new TypeError(`${name} of ${subject} must be ${expected}`)
  }
}
