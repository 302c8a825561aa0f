/** One transaction of a producer. Once it has ended, it refuses every write. */
import { abortable, type CallOptions } from '../abort.ts'
import type { ClientWorld } from '../cluster.ts'
import { warnOfIgnoredFields, warnOfIgnoredOptions } from '../ignored-options.ts'
import type { Topic } from '../topic.ts'
import type { OffsetToCommit } from '../types.ts'
import type { AnyRecord, AnyTopic, Bytes, ProducerRecord, RecordMetadata } from './records.ts'
import type { TransactionManager, TransactionState } from './transaction-manager.ts'
import type { ConsumerGroup } from './transaction-requests.ts'

type Send = (
  topic: AnyTopic,
  records: AnyRecord | readonly AnyRecord[],
  options?: CallOptions,
) => Promise<RecordMetadata | RecordMetadata[]>

export class Transaction {
  readonly #manager: TransactionManager
  readonly #state: TransactionState
  readonly #send: Send
  readonly #world: ClientWorld

  /** @internal Use `Producer.beginTransaction`. */
  constructor(manager: TransactionManager, state: TransactionState, send: Send, world: ClientWorld) {
    this.#manager = manager
    this.#state = state
    this.#send = send
    this.#world = world
  }

  /** Like `Producer.send`. It need not be awaited: `commit` waits for it, and fails if it has failed. */
  send(topic: string, record: ProducerRecord, options?: CallOptions): Promise<RecordMetadata>
  send(topic: string, records: readonly ProducerRecord[], options?: CallOptions): Promise<RecordMetadata[]>
  send<Key, Value>(
    topic: Topic<unknown, unknown, Key, Value>,
    record: NoInfer<ProducerRecord<Key, Value>>,
    options?: CallOptions,
  ): Promise<RecordMetadata>
  send<Key, Value>(
    topic: Topic<unknown, unknown, Key, Value>,
    records: NoInfer<readonly ProducerRecord<Key, Value>[]>,
    options?: CallOptions,
  ): Promise<RecordMetadata[]>
  /** If no overload fits, tsc explains only the last. This one covers the others, so that the wrong field is named. */
  send<Key = Bytes, Value = Bytes>(
    topic: string | Topic<unknown, unknown, Key, Value>,
    records: NoInfer<ProducerRecord<Key, Value> | readonly ProducerRecord<Key, Value>[]>,
    options?: CallOptions,
  ): Promise<RecordMetadata | RecordMetadata[]>
  send(...call: Parameters<Send>): ReturnType<Send> {
    return this.#manager.write(this.#state, () => this.#send(...call))
  }

  /** @internal Runs `work` unless the transaction has failed or ended. `commit` waits for it, and fails if it rejects. */
  include<T>(work: () => Promise<T>): Promise<T> {
    return this.#manager.write(this.#state, work)
  }

  /** The offsets become the group's committed offsets if the transaction commits. Pass `consumer.groupMetadata`. */
  sendOffsets(
    offsets: readonly OffsetToCommit[],
    group: ConsumerGroup,
    options?: CallOptions,
  ): Promise<void> {
    warnOfIgnoredOptions(this.#world, 'sendOffsets', options)
    warnOfIgnoredFields(this.#world, 'position', offsets)
    const work = (): Promise<void> => this.#manager.sendOffsets(this.#state, offsets, group)
    return abortable(this.#manager.write(this.#state, work), options?.signal)
  }

  /** After an `AbortableTransactionError`, call `abort`. After a retriable error the outcome is unknown: call it again. */
  commit(options?: CallOptions): Promise<void> {
    warnOfIgnoredOptions(this.#world, 'commit', options)
    return abortable(this.#manager.commit(this.#state), options?.signal)
  }

  /** After a retriable error, call it again. */
  abort(options?: CallOptions): Promise<void> {
    warnOfIgnoredOptions(this.#world, 'abort', options)
    return abortable(this.#manager.abort(this.#state), options?.signal)
  }

  /** Aborts the transaction if it is still open. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#state.phase === 'open') await this.abort()
  }
}
