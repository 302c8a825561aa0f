/** Checks the arguments of the admin's methods before anything is sent. */
import { type OptionRule, rule } from '../../common/options.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'
import { integerOption } from '../options.ts'

export const nonEmptyArray: OptionRule = {
  expected: 'an array that is not empty',
  accepts: (value) => Array.isArray(value) && value.length > 0,
}

export const configEntries: OptionRule = rule.arrayOf({
  expected: 'an object whose name and value are strings',
  accepts: (entry: { name?: unknown; value?: unknown } | null) =>
    typeof entry?.name === 'string' && typeof entry.value === 'string',
})

export function memberOf(codes: Readonly<Record<string, number>>): OptionRule {
  return rule.oneOf(...Object.values(codes))
}

export function check(subject: string, value: unknown, { accepts, expected }: OptionRule): void {
  if (!accepts(value)) throw new KafkaJSNonRetriableError(`${subject} must be ${expected}`)
}

/** A list with one entry for each topic. */
export function checkTopicList(subject: string, entries: readonly { readonly topic: string }[]): void {
  check(subject, entries, rule.array)
  const seen = new Set<string>()
  for (const { topic } of entries) {
    check(`each topic of ${subject}`, topic, rule.string)
    if (seen.has(topic)) throw new KafkaJSNonRetriableError(`${subject} has topic ${topic} twice`)
    seen.add(topic)
  }
}

/** Accepts a number or its digits. `Number` alone would read null and the empty string as 0. */
export function parseInteger(subject: string, value: unknown, min = -Number.MAX_SAFE_INTEGER): number {
  const number = /^\s*-?\d+\s*$/.test(String(value)) ? Number(value) : Number.NaN
  check(subject, number, rule.integer(min, Number.MAX_SAFE_INTEGER))
  return number
}

export interface Timeout {
  /** How long the controller may take, in milliseconds. Default: 5,000. */
  timeout?: number
}

export function timeoutOf({ timeout }: Timeout): number {
  return integerOption(timeout, 5_000)
}
