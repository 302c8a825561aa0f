/**
 * The entry point of a node.
 *
 * A node without data, or one whose cluster was replaced by `sluice recover`, may find that it belongs to a peer's cluster.
 * It then shuts down and starts again with that identity, inside the same process. It also restarts to repair its metadata log.
 */

import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { MetadataCorruption } from '../quorum/errors.ts'
import { RejoinRequired } from '../quorum/history-guard.ts'
import { type BrokerOptions, Node, type RestartCause } from './node.ts'

export type { BrokerOptions }

export interface Broker {
  /** Resolves when clients can connect. If the node cannot start, releases everything and rejects with the cause. */
  start(): Promise<void>
  /** Completes pending requests, flushes and releases everything. Idempotent. */
  stop(): Promise<void>
  /**
   * Reports that a started node can no longer follow the cluster's metadata. Its process must exit at once, as Kafka's
   * does, so that other brokers take over its partitions.
   */
  onFailed(listener: (error: Error) => void): void
  /** False while the node starts or stops, also for a restart inside the process. */
  readonly isServing: boolean
  /** The client listeners with their actual ports. Empty on a dedicated controller. */
  readonly endpoints: readonly Endpoint[]
}

function requiresRestart(error: unknown): error is RestartCause {
  return error instanceof RejoinRequired || error instanceof MetadataCorruption
}

/** Does nothing until `start` is called. */
export function createBroker(config: BrokerConfig, world: World, options: BrokerOptions = {}): Broker {
  let node = new Node(config, world, options, null)
  let isStopped = false
  let repairCount = 0
  let onFailed: (error: Error) => void = () => {}

  async function run(): Promise<void> {
    try {
      await node.start()
    } catch (error) {
      return await restartOrThrow(error)
    }
    repairCount = 0
    node.onFailed((error) => {
      if (requiresRestart(error)) restartOrThrow(error).catch(onFailed)
      else onFailed(error)
    })
  }

  async function restartOrThrow(error: unknown): Promise<void> {
    if (!requiresRestart(error)) throw error
    if (error instanceof RejoinRequired) world.log.info(error.message)
    else if (++repairCount <= limits.metadataRepairsPerStartMax) world.log.warn(error.message)
    else throw new Error(`${error.message}. Repairs do not last, so replace the disk.`)
    await node.stop()
    if (isStopped) return
    node = new Node(config, world, options, error)
    await run()
  }

  return {
    start: run,
    stop() {
      isStopped = true
      return node.stop()
    },
    onFailed(listener) {
      onFailed = listener
    },
    get isServing() {
      return node.isReady
    },
    get endpoints() {
      return node.endpoints
    },
  }
}
