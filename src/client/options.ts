/** Reports the client's invalid options as INVALID_OPTION. */
import { type CheckOptions, optionChecker } from '../common/options.ts'
import { ClientError } from './client-error.ts'

export function invalidOption(message: string): ClientError {
  return new ClientError('INVALID_OPTION', message, false)
}

export const checkOptions: CheckOptions = optionChecker(invalidOption)

/** Throws INVALID_OPTION if one of the named options is absent. */
export function requireOptions<Options extends object>(
  subject: string,
  options: Options,
  ...names: readonly (keyof Options & string)[]
): void {
  const missing = names.find((name) => options[name] === undefined)
  if (missing !== undefined) throw invalidOption(`${subject} needs ${missing}`)
}

/** The equivalent of kafkajs's `fromBeginning`. */
export function offsetResetAdvice(fromBeginning: unknown): string {
  return `offsetReset: '${fromBeginning ? 'earliest' : 'latest'}'`
}
