/** kafkajs checks few options, so working programs pass strings from the environment, null and NaN. */

export const INT32_MAX = 2 ** 31 - 1

/** Whatever is not a number from 0 on, or the text of one, means the default. */
export function numberOption(value: unknown, fallback: number): number {
  const number = typeof value === 'string' ? Number.parseFloat(value) : value
  return typeof number === 'number' && number >= 0 ? number : fallback
}

/** Like `numberOption`, moved into the range of 1 to `max` that the client accepts. */
export function integerOption(value: unknown, fallback: number, max = INT32_MAX): number {
  return Math.min(max, Math.max(1, Math.floor(numberOption(value, fallback))))
}
