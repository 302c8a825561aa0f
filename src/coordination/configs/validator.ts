/**
 * Config validators, with Kafka's error messages.
 *
 * `valid` uses Kafka's notation, such as `[0,...]` and `[a, b]`. It is parsed at module load, so
 * an unknown notation fails immediately.
 */
export type Validator =
  | { readonly kind: 'anything' }
  | {
      readonly kind: 'range'
      readonly min: number | null
      readonly max: number | null
      readonly or: number | null
    }
  | { readonly kind: 'one-of'; readonly values: readonly string[]; readonly ignoreCase: boolean }
  | { readonly kind: 'non-empty-string' }
  | { readonly kind: 'throttled-replicas' }
  | { readonly kind: 'share-offset-reset' }

/** A LONG is a bigint. A PASSWORD or CLASS is a string. */
export type ConfigValue = boolean | number | bigint | string | readonly string[]

const RANGE = /^\[(-?[\d.]+),\.\.\.(?:,(-?[\d.]+))?\](?: or (-?\d+))?$/
const ONE_OF = /^(\(case insensitive\) )?\[([^\]]+)\]$/
export const THROTTLED_REPLICAS = '[partitionId]:[brokerId],[partitionId]:[brokerId],...'
const THROTTLED_REPLICA = /^[0-9]+:[0-9]+$/
export const OFFSET_RESET = '[latest, earliest, by_duration:PnDTnHnMn.nS]'
const DURATION = /^P(?=.)(\d+D)?(T(?=\d)(\d+H)?(\d+M)?(\d+(\.\d{1,9})?S)?)?$/i

export function parseValidator(notation: string | undefined): Validator {
  switch (notation) {
    case undefined:
      return { kind: 'anything' }
    case 'non-empty string':
      return { kind: 'non-empty-string' }
    case THROTTLED_REPLICAS:
      return { kind: 'throttled-replicas' }
    case OFFSET_RESET:
      return { kind: 'share-offset-reset' }
    default:
  }
  const range = RANGE.exec(notation)
  if (range !== null) {
    const [, min, max, or] = range
    return { kind: 'range', min: bound(min), max: bound(max), or: bound(or) }
  }
  const oneOf = ONE_OF.exec(notation)
  if (oneOf?.[2] === undefined) throw new Error(`Unknown validator notation ${notation}`)
  return { kind: 'one-of', values: oneOf[2].split(', '), ignoreCase: oneOf[1] !== undefined }
}

function bound(text: string | undefined): number | null {
  return text === undefined ? null : Number(text)
}

/** Returns Kafka's error message, or undefined if the value is valid. */
export function validationProblem(
  validator: Validator,
  name: string,
  value: ConfigValue,
): string | undefined {
  switch (validator.kind) {
    case 'anything':
      return undefined
    case 'range':
      return rangeProblem(validator, name, value)
    case 'one-of':
      return oneOfProblem(validator, name, value)
    case 'non-empty-string':
      return value === '' ? invalid(name, value, 'String must be non-empty') : undefined
    case 'throttled-replicas':
      return throttledReplicasProblem(name, value)
    case 'share-offset-reset':
      return offsetResetProblem(name, value)
  }
}

/** Formats a message as Kafka's ConfigException does. */
export function invalid(name: string, value: ConfigValue, reason: string): string {
  return `Invalid value ${valueText(value)} for configuration ${name}: ${reason}`
}

function valueText(value: ConfigValue): string {
  if (Array.isArray(value)) return `[${value.join(', ')}]`
  return String(value)
}

function rangeProblem(
  validator: { readonly min: number | null; readonly max: number | null; readonly or: number | null },
  name: string,
  value: ConfigValue,
): string | undefined {
  if (typeof value !== 'number' && typeof value !== 'bigint') return undefined
  const { min, max, or } = validator
  if (or !== null) {
    if (value === or || ((min === null || value >= min) && (max === null || value <= max))) return undefined
    return invalid(name, value, `Value must be between ${min} and ${max} or equal to ${or}`)
  }
  if (min !== null && value < min) return invalid(name, value, `Value must be at least ${min}`)
  if (max !== null && value > max) return invalid(name, value, `Value must be no more than ${max}`)
  return undefined
}

function oneOfProblem(
  validator: { readonly values: readonly string[]; readonly ignoreCase: boolean },
  name: string,
  value: ConfigValue,
): string | undefined {
  const allowed = validator.ignoreCase ? validator.values.map((text) => text.toUpperCase()) : validator.values
  const given: readonly ConfigValue[] = Array.isArray(value) ? value : [value]
  for (const element of given) {
    const text = validator.ignoreCase ? String(element).toUpperCase() : String(element)
    if (allowed.includes(text)) continue
    const ignoring = validator.ignoreCase ? ' (case insensitive)' : ''
    return invalid(name, element, `String must be one of${ignoring}: ${validator.values.join(', ')}`)
  }
  return undefined
}

function throttledReplicasProblem(name: string, value: ConfigValue): string | undefined {
  if (!Array.isArray(value)) return undefined
  if (value.length === 1 && value[0] === '*') return undefined
  if (value.every((element) => THROTTLED_REPLICA.test(String(element)))) return undefined
  const reason = `${name} must be the literal '*' or a list of replicas in the following format: ${THROTTLED_REPLICAS}`
  return invalid(name, value, reason)
}

function offsetResetProblem(name: string, value: ConfigValue): string | undefined {
  const text = String(value)
  if (text === 'latest' || text === 'earliest') return undefined
  if (text.startsWith('by_duration:') && DURATION.test(text.slice('by_duration:'.length))) return undefined
  return invalid(
    name,
    value,
    `Invalid value \`${text}\` for configuration ${name}. The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.`,
  )
}
