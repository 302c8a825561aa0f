/**
 * Moves replicas between this broker's log directories (KIP-113), with at most one move per partition.
 *
 * Storage copies the data. This class validates the request and switches the partition to the new log. A
 * failed or cancelled move leaves the original log unchanged.
 */
import { errorCode } from '../../protocol/errors.ts'
import type { World } from '../../runtime/world.ts'
import type { LogManager } from '../../storage/directories/log-manager.ts'
import { ReplicaMove } from '../../storage/directories/replica-move.ts'
import type { Partition } from './partition.ts'
import type { PartitionRegistry } from './partition-registry.ts'

export class LogDirectoryMoves {
  readonly #logs: LogManager
  readonly #partitions: Pick<PartitionRegistry, 'byName' | 'all'>
  readonly #world: Pick<World, 'clock' | 'log'>
  readonly #pending = new Map<Partition, ReplicaMove>()

  constructor(
    logs: LogManager,
    partitions: Pick<PartitionRegistry, 'byName' | 'all'>,
    world: Pick<World, 'clock' | 'log'>,
  ) {
    this.#logs = logs
    this.#partitions = partitions
    this.#world = world
  }

  /** Starts moving a replica to the directory at `path`. Returns 0 or an error code. */
  start(topic: string, index: number, path: string): number {
    const logs = this.#logs
    const partition = this.#partitions.byName(topic, index)
    if (typeof partition === 'number') return partition
    if (partition.log.isOffline) return errorCode.KAFKA_STORAGE_ERROR
    const target = logs.directories.find((directory) => directory.path === path)
    if (target === undefined) return errorCode.LOG_DIR_NOT_FOUND
    if (target.isOffline) return errorCode.KAFKA_STORAGE_ERROR

    // A repeated request must not restart the copy.
    if (this.#pending.has(partition) && logs.futureLog(topic, index)?.directoryPath === path) return 0
    // A request for a different directory cancels the pending move.
    this.#pending.get(partition)?.cancel()
    logs.abandonFuture(topic, index)
    if (partition.log.directoryPath === path) return 0

    if (!logs.createFuture(topic, index, path).ok) return errorCode.KAFKA_STORAGE_ERROR
    this.#copy(partition)
    return 0
  }

  /** Resumes the moves that a restart interrupted. */
  resume(): void {
    for (const partition of this.#partitions.all()) {
      if (this.#logs.futureLog(partition.topic, partition.index) !== null) this.#copy(partition)
    }
  }

  #copy(partition: Partition): void {
    const world = this.#world
    const { topic, index } = partition
    const move = new ReplicaMove(this.#logs, world.clock, topic, index, (outcome) => {
      if (this.#pending.get(partition) === move) this.#pending.delete(partition)
      if (outcome.kind === 'moved') {
        partition.replaceLog(outcome.log)
        world.log.info(`Moved partition ${topic}-${index} to another log directory`, {
          topic,
          partition: index,
          directory: outcome.log.directoryPath,
        })
      } else
        world.log.warn(`Log directory move of partition ${topic}-${index} did not complete`, {
          topic,
          partition: index,
          reason: outcome.reason,
        })
    })
    this.#pending.set(partition, move)
    move.start()
  }
}
