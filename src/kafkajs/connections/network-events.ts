/** Turns the client's diagnostics of connections and requests into kafkajs's events and log entries. */
import type { ClientError } from '../../client/index.ts'
import type { ConnectionEventNames, Emitter, Role } from '../events.ts'
import type { Logger } from '../logger.ts'
import { wallMs } from '../node/environment.ts'

interface ConnectionDiagnostic {
  readonly clientId: string
  readonly host: string
  readonly port: number
  readonly error: ClientError | null
}

interface RequestDiagnostic extends ConnectionDiagnostic {
  readonly api: string
  readonly apiKey: number
  readonly version: number
  readonly correlationId: number
  readonly durationMs: number
  readonly responseBytes: number
}

function identityOf({ host, port, clientId }: ConnectionDiagnostic): { broker: string; clientId: string } {
  return { broker: `${host}:${port}`, clientId }
}

export class NetworkEvents {
  readonly #names: ConnectionEventNames<Role>
  readonly #emitter: Emitter
  readonly #logger: Logger

  constructor(names: ConnectionEventNames<Role>, emitter: Emitter, logger: Logger) {
    this.#names = names
    this.#emitter = emitter
    this.#logger = logger.namespace('Connection')
  }

  onDiagnostic(event: string, message: () => object): void {
    const { REQUEST, REQUEST_TIMEOUT, REQUEST_QUEUE_SIZE } = this.#names
    if (event === 'request') {
      if (this.#emitter.isObserved(REQUEST) || this.#emitter.isObserved(REQUEST_TIMEOUT))
        this.#onRequest(message() as RequestDiagnostic)
    } else if (event === 'connection:queue') {
      this.#emitter.emit(REQUEST_QUEUE_SIZE, () => {
        const queue = message() as ConnectionDiagnostic & { readonly queueSize: number }
        return { ...identityOf(queue), queueSize: queue.queueSize }
      })
    } else if (event === 'connection:error' || event === 'connection:close') {
      const connection = message() as ConnectionDiagnostic
      const { error } = connection
      if (error === null || error.code === 'CLOSED') return
      // Brokers close idle connections as a matter of course.
      const isRoutine = event === 'connection:close' && error.code === 'CONNECTION_LOST'
      this.#logger[isRoutine ? 'debug' : 'error'](error.message, identityOf(connection))
    }
  }

  #onRequest(request: RequestDiagnostic): void {
    const duration = Math.round(request.durationMs)
    const sentAt = wallMs() - duration
    const sent = {
      ...identityOf(request),
      correlationId: request.correlationId,
      createdAt: sentAt,
      sentAt,
      pendingDuration: 0,
      apiName: request.api === 'FindCoordinator' ? 'GroupCoordinator' : request.api,
      apiKey: request.apiKey,
      apiVersion: request.version,
    }
    if (request.error === null)
      this.#emitter.emit(this.#names.REQUEST, () => ({ ...sent, duration, size: request.responseBytes }))
    else if (request.error.code === 'TIMED_OUT') this.#emitter.emit(this.#names.REQUEST_TIMEOUT, () => sent)
  }
}
