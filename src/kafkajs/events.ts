/** The instrumentation events of one producer, consumer or admin. */
import { messageOf, stackOf } from '../common/errors.ts'
import { KafkaJSNonRetriableError } from './errors.ts'
import type { Logger } from './logger.ts'
import { wallMs } from './node/environment.ts'

export interface InstrumentationEvent<Payload> {
  /** A number at run time, as in kafkajs. */
  id: string
  type: string
  timestamp: number
  payload: Payload
}

export type RemoveInstrumentationEventListener<_Name> = () => void

type SentRequest = {
  broker: string
  clientId: string
  correlationId: number
  apiKey: number
  apiName: string
  apiVersion: number
  createdAt: number
  sentAt: number
  pendingDuration: number
}

export type ConnectEvent = InstrumentationEvent<null>
export type DisconnectEvent = InstrumentationEvent<null>
export type RequestEvent = InstrumentationEvent<SentRequest & { duration: number; size: number }>
export type RequestTimeoutEvent = InstrumentationEvent<SentRequest>
export type RequestQueueSizeEvent = InstrumentationEvent<{
  broker: string
  clientId: string
  queueSize: number
}>

export type Role = 'producer' | 'consumer' | 'admin'

export type ConnectionEventNames<Prefix extends Role> = {
  CONNECT: `${Prefix}.connect`
  DISCONNECT: `${Prefix}.disconnect`
  REQUEST: `${Prefix}.network.request`
  REQUEST_TIMEOUT: `${Prefix}.network.request_timeout`
  REQUEST_QUEUE_SIZE: `${Prefix}.network.request_queue_size`
}

/** The event that a listener receives, by the key of its name. */
export interface ConnectionEvents {
  CONNECT: ConnectEvent
  DISCONNECT: DisconnectEvent
  REQUEST: RequestEvent
  REQUEST_TIMEOUT: RequestTimeoutEvent
  REQUEST_QUEUE_SIZE: RequestQueueSizeEvent
}

/** The type of `on`. Only with an overload for each event is it assignable to the one that kafkajs declares. */
export type AddListener<Names extends Record<keyof Types, string>, Types> = AddAnyListener<Names, Types> &
  Intersection<
    {
      [Key in keyof Types]: (name: Names[Key], listener: (event: Types[Key]) => void) => () => void
    }[keyof Types]
  >

type Intersection<Union> = (Union extends unknown ? (member: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never

type AddAnyListener<Names extends Record<keyof Types, string>, Types> = <Name extends Names[keyof Types]>(
  name: Name,
  listener: (
    event: { [Key in keyof Types]: Names[Key] extends Name ? Types[Key] : never }[keyof Types],
  ) => void,
) => RemoveInstrumentationEventListener<Name>

export function connectionEventNames<Prefix extends Role>(prefix: Prefix): ConnectionEventNames<Prefix> {
  return {
    CONNECT: `${prefix}.connect`,
    DISCONNECT: `${prefix}.disconnect`,
    REQUEST: `${prefix}.network.request`,
    REQUEST_TIMEOUT: `${prefix}.network.request_timeout`,
    REQUEST_QUEUE_SIZE: `${prefix}.network.request_queue_size`,
  }
}

type Listener = (event: never) => unknown

let nextEventId = 0

export class Emitter {
  readonly #logger: Logger
  readonly #listeners: ReadonlyMap<string, Set<{ readonly listener: Listener }>>

  constructor(names: Readonly<Record<string, string>>, logger: Logger) {
    this.#logger = logger
    this.#listeners = new Map(Object.values(names).map((name) => [name, new Set()]))
  }

  readonly on = (type: string, listener: Listener): (() => void) => {
    const entries = this.#listeners.get(type)
    if (entries === undefined)
      throw new KafkaJSNonRetriableError(
        `there is no event ${type}; use ${[...this.#listeners.keys()].join(', ')}`,
      )
    const entry = { listener }
    entries.add(entry)
    return () => void entries.delete(entry)
  }

  isObserved(type: string): boolean {
    return Boolean(this.#listeners.get(type)?.size)
  }

  /** Calls `payload` only if there is a listener. A listener's error is logged. */
  emit(type: string, payload?: () => object): void {
    const entries = this.#listeners.get(type)
    if (!entries?.size) return
    const event = { id: nextEventId++, type, timestamp: wallMs(), payload: payload?.() }
    for (const { listener } of [...entries]) void this.#call(listener, event)
  }

  async #call(listener: Listener, event: { readonly type: string }): Promise<void> {
    try {
      await listener(event as never)
    } catch (error) {
      this.#logger.error(`An event listener failed: ${messageOf(error)}`, {
        eventName: event.type,
        stack: stackOf(error),
      })
    }
  }
}
