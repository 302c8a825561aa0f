/** The values that generated samples are made of, as JSON text. */
const quoted = (texts: readonly string[]) => texts.map((text) => JSON.stringify(text))

/** Both ends of the range, and the integers around 2^53 that it contains. */
export function integers(bits: number, isSigned = true): string[] {
  const min = isSigned ? -(2n ** BigInt(bits - 1)) : 0n
  const max = min + 2n ** BigInt(bits) - 1n
  const inner = [-1n, 0n, 1n, 20_000n, 86_399_999n, 86_400_000n, 1_798_299_336_429n, 2n ** 53n + 1n]
  return [min, max, ...inner.filter((one) => one > min && one < max)].map(String)
}

const NOT_FINITE = quoted(['NaN', 'Infinity', '-Infinity'])
export const FLOATS = ['0', '-0.0', '1', '0.1', '16777216', '1e-45', '-3.4028234e38', ...NOT_FINITE]
export const DOUBLES = ['0', '-0.0', '1', '0.1', '1e21', '5e-324', '-1.7976931348623157e308', ...NOT_FINITE]
export const BOOLEANS = ['true', 'false']

/** Several look like a value of another type. */
export const STRINGS = quoted([
  '',
  'a ',
  'Grüße 🌊',
  '"\\\n\0',
  'NaN',
  '9.90',
  'null',
  'A',
  '2026-01-02',
  'AA==',
])
/** Several are the name of a union's branch, or of a member that every object inherits. */
export const KEYS = quoted(['', '7', 'ü', 'map', 'string', 'long', 'constructor'])
export const BYTES = [Buffer.of(), Buffer.of(0), Buffer.of(0xff, 0xfe, 0x80), Buffer.from('9.90')]

export const listOf = (items: readonly string[]) => `[${items.join(',')}]`
/** The keys are JSON text too. */
export const objectOf = (members: readonly string[][]) =>
  `{${members.map((pair) => pair.join(':')).join(',')}}`
