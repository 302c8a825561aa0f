/**
 * One call of an admin method, which runs the client's operations under kafkajs's retry policy.
 *
 * It keeps the `Cluster` that it started with, so that a later step cannot connect again after `disconnect`.
 */
import { AdminError, type BatchOptions, type ClientError } from '../../client/index.ts'
import { type Cluster, mayHaveApplied } from '../../client/internal.ts'
import type { Connections } from '../connections/connections.ts'
import { translateError } from '../error-translation.ts'
import { KafkaJSProtocolError } from '../errors.ts'

export class AdminCall {
  readonly connections: Connections
  readonly cluster: Cluster
  #mayHaveApplied = false

  /** For the client's operations on lists. They retry only the items that failed. */
  readonly options: BatchOptions = {
    retrying: (attempt) =>
      this.connections.retrying(() =>
        attempt().catch((error: ClientError) => {
          this.#mayHaveApplied ||= mayHaveApplied(error)
          throw error
        }),
      ),
  }

  private constructor(connections: Connections) {
    this.connections = connections
    this.cluster = connections.cluster
  }

  /** Rejects with kafkajs's errors. If several items fail, that is the error of the first. */
  static async run<T>(connections: Connections, work: (call: AdminCall) => Promise<T>): Promise<T> {
    try {
      return await work(new AdminCall(connections))
    } catch (error) {
      throw translateError(error instanceof AdminError ? error.cause : error)
    }
  }

  /** Whether an attempt under `options` had an unknown outcome, so that its retry may have found the change made. */
  get mayHaveApplied(): boolean {
    return this.#mayHaveApplied
  }

  /** For the client's operations that make one attempt. */
  retrying<T>(
    attempt: (cluster: Cluster) => Promise<T>,
    isRetriable?: (error: unknown) => boolean,
  ): Promise<T> {
    return this.connections.retrying(() => attempt(this.cluster), isRetriable)
  }
}

/** Returns the items that a broker refused. Any other failure concerns the whole call, and is thrown. */
export async function collectRefusals<Item>(
  operation: Promise<unknown>,
): Promise<{ item: Item; error: KafkaJSProtocolError }[]> {
  try {
    await operation
    return []
  } catch (failure) {
    if (!(failure instanceof AdminError)) throw failure
    return (failure as AdminError<Item>).failed.map(({ item, error: cause }) => {
      const error = translateError(cause)
      if (!(error instanceof KafkaJSProtocolError)) throw error
      return { item, error }
    })
  }
}
