/** Sorts failures into the kinds that a script tells apart, by the exit code or in JSON. */
import { ConnectError } from '../admin-tools/connect-client.ts'
import { Refusal } from '../admin-tools/refusal.ts'
import { ClientError } from '../client/index.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { RegistryError } from '../serde/registry/errors.ts'
import { jsonText } from './output.ts'

/** 2 is left to the commands that check something, for their findings. */
export const EXIT_CODES = {
  failed: 1,
  'not-found': 3,
  unreachable: 4,
  'not-confirmed': 5,
} as const

export type FailureKind = keyof typeof EXIT_CODES

/** A change needed `--execute` or a yes, and got neither. */
export class NotConfirmed extends Error {}

const NOT_FOUND_CODE = /^UNKNOWN_TOPIC|_NOT_FOUND$|^BROKER_ID_NOT_REGISTERED$/

function* causesOf(error: unknown): Generator<Error> {
  for (let next = error; next instanceof Error; next = next.cause) yield next
}

function ownKindOf(error: Error): FailureKind | null {
  if (error instanceof NotConfirmed) return 'not-confirmed'
  if (error instanceof Refusal) return error.kind === 'missing' ? 'not-found' : 'failed'
  if (error instanceof ClientError) {
    // An unknown topic is retriable too, because it may be a new one.
    if (NOT_FOUND_CODE.test(error.code)) return 'not-found'
    return error.retriable ? 'unreachable' : null
  }
  if (error instanceof ConnectError || error instanceof RegistryError) {
    if (error.status === null || error.status === 503) return 'unreachable'
    return error.status === 404 ? 'not-found' : 'failed'
  }
  return null
}

/** The outermost error that knows its kind decides. */
export function failureKindOf(error: unknown): FailureKind {
  return (
    causesOf(error)
      .map(ownKindOf)
      .find((kind) => kind !== null) ?? 'failed'
  )
}

/** Reads the words instead of the flags, because a usage error ends the parsing before it reaches them. */
export function wantsJson({ arguments: words, environment }: Terminal): boolean {
  if (environment.SLUICE_ERROR_FORMAT === 'text') return false
  const formats = words
    .slice(0, words.includes('--') ? words.indexOf('--') : undefined)
    .map((word, index) => {
      if (word === '--json') return 'json'
      const joined = word === '-o' || word === '--output' ? word + words[index + 1] : word
      return /^(?:-o|--output=?)(json|table|yaml)/.exec(joined)?.[1]
    })
  return formats.findLast((format) => format !== undefined) === 'json'
}

/** One line. `code` is Kafka's name of the error, or the client's. */
export function failureJson(error: unknown, message: string): string {
  const code = causesOf(error).find((cause) => cause instanceof ClientError)?.code ?? null
  return `${jsonText({ error: { kind: failureKindOf(error), code, message } })}\n`
}
