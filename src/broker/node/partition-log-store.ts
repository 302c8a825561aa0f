/** Opens, creates and removes partition logs as the metadata assigns them to this broker. */

import { assert } from '../../common/assert.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { DiskError } from '../../runtime/disk.ts'
import type { Log as EventLog } from '../../runtime/log.ts'
import type { LogDirectory } from '../../storage/directories/log-directory.ts'
import type { CreateOutcome, LogManager } from '../../storage/directories/log-manager.ts'
import { METADATA_TOPIC, partitionDirName } from '../../storage/directories/partition-dir-names.ts'
import { isTransient } from '../../storage/disk-errors.ts'
import type { Log } from '../../storage/log/log.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import { matchesTopicId } from '../../storage/log/metadata-files.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { LogLoss } from '../partitions/candidacy.ts'
import type { LogStore, PartitionRegistry } from '../partitions/partition-registry.ts'

export class PartitionLogStore implements LogStore {
  readonly #manager: LogManager
  readonly #events: EventLog
  readonly #cordonedPaths: () => readonly string[]
  /** Logs that were created in place of one that should have existed. */
  readonly #recreated = new WeakSet<PartitionLog>()

  readonly syncedEpochs: LogStore['syncedEpochs'] = {
    get: (log) => this.#directoryOf(log).syncedEpochs.get(log),
    set: (log, synced, done) => {
      const { topicId, partition } = log
      assert(topicId !== null, 'the log of a partition has its topic id')
      this.#directoryOf(log).syncedEpochs.set({ ...synced, topicId, partition }, done)
    },
  }

  constructor(manager: LogManager, events: EventLog, cordonedPaths: () => readonly string[]) {
    this.#manager = manager
    this.#events = events
    this.#cordonedPaths = cordonedPaths
  }

  get hasOfflineDirectory(): boolean {
    return this.#manager.directories.some(({ isOffline }) => isOffline)
  }

  open(
    topic: string,
    topicId: string,
    index: number,
    config: LogConfig,
    existed: boolean,
  ): PartitionLog | null {
    const manager = this.#manager
    // A log of a deleted topic with the same name makes way. Another directory may hold the right one.
    for (
      let log = manager.log(topic, index);
      log !== null && !this.#belongsTo(log, topicId);
      log = manager.log(topic, index)
    )
      manager.remove(log, 'stray')
    if (existed) manager.restoreStray(topic, index, topicId)
    const log = manager.log(topic, index)
    if (log === null) return this.#create(topic, topicId, index, existed)
    if (log.topicId !== topicId && !this.assignTopicId(log, topicId)) return null
    log.updateConfig(config)
    manager.setDuplicatesAside(log)
    return log
  }

  lossOf(log: PartitionLog): LogLoss {
    const name = partitionDirName(log.topic, log.partition)
    if (this.#manager.directories.some(({ lostLogs }) => lostLogs.has(name))) return 'proven'
    return this.#recreated.has(log) ? 'possible' : 'none'
  }

  forgetLoss(topic: string, index: number): void {
    for (const { lostLogs } of this.#manager.directories) lostLogs.delete(partitionDirName(topic, index))
  }

  delete(topic: string, index: number): void {
    this.#manager.delete(topic, index)
    this.forgetLoss(topic, index)
  }

  moveToStray(topic: string, index: number, hasCommitted: boolean, done: () => void): void {
    const manager = this.#manager
    const log = manager.log(topic, index)
    if (log === null) done()
    else
      manager.strays.keep(log, hasCommitted, () => {
        if (!manager.isRunning) return
        // A recreated topic may have set the log aside already.
        if (manager.log(topic, index) === log) manager.remove(log, 'stray')
        done()
      })
  }

  /** Deletes what is left of topics that were deleted while this broker was down. */
  deleteTopics(topicIds: ReadonlySet<string>): void {
    // The live iterator also visits a duplicate that takes the place of a removed log.
    for (const log of this.#manager.logs())
      if (log.topicId !== null && topicIds.has(log.topicId)) this.#deleteUnused(log)
  }

  /** Deletes logs that were reassigned to other brokers, and renames those of unknown topics to `-stray`. */
  removeUnassigned(partitions: Pick<PartitionRegistry, 'isAssigned' | 'isAssignedElsewhere'>): void {
    for (const { lostLogs } of this.#manager.allDirectories)
      lostLogs.retainOnly((topic, partition) => partitions.isAssigned(topic, partition))
    for (const log of this.#manager.logs()) {
      const { topic, partition, topicId } = log
      if (topic === METADATA_TOPIC || partitions.isAssigned(topic, partition)) continue
      if (topicId !== null && partitions.isAssignedElsewhere(topicId, partition)) this.#deleteUnused(log)
      else {
        this.#events.warn(`Renaming ${topic}-${partition} to -stray: its topic is not in the metadata`, {
          topic,
          partition,
        })
        this.#manager.remove(log, 'stray')
      }
    }
  }

  /** Returns false if the id cannot be written now. */
  assignTopicId(log: Log, topicId: string): boolean {
    try {
      log.assignTopicId(topicId)
      return true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const { topic, partition } = log
      this.#events.error(`Could not write the topic id of ${topic}-${partition}`, {
        topic,
        partition,
        reason: error.message,
      })
      if (!isTransient(error)) this.#manager.directoryOf(log)?.fail(error)
      return false
    }
  }

  #directoryOf({ directoryPath }: PartitionLog): LogDirectory {
    const directory = this.#manager.allDirectories.find(({ path }) => path === directoryPath)
    assert(directory !== undefined, 'a log is in one of the log directories')
    return directory
  }

  /**
   * A log without a topic id is accepted, unless the shutdown was unclean and none of its records were synced. The first sync
   * also persists the id, so those records were never acknowledged, and they may belong to an earlier topic of that name.
   */
  #belongsTo(log: Log, topicId: string): boolean {
    if (log.topicId !== null || log.logEndOffset === 0) return matchesTopicId(log.topicId ?? topicId, topicId)
    return log.durableOffset > log.logStartOffset || this.#manager.directoryOf(log)?.wasClean === true
  }

  #create(topic: string, topicId: string, partition: number, existed: boolean): PartitionLog | null {
    const offline = `Partition ${topic}-${partition} stays offline`
    const failed = this.#manager.directories.find(({ isOffline }) => isOffline)
    if (existed && failed !== undefined) {
      // An empty log would hide acknowledged records, and conflict with the real one when the directory returns.
      this.#events.error(`${offline}: its log may be in the failed directory ${failed.path}`, {
        topic,
        partition,
      })
      return null
    }
    const directory = this.#chooseDirectory()
    const created: CreateOutcome =
      directory?.environment.volume.takesNewLogs === false && !isInternalTopic(topic)
        ? { ok: false, reason: 'no-directory', message: `log directory ${directory.path} is full` }
        : this.#manager.create(topic, partition, topicId, directory?.properties?.directoryId ?? null)
    if (!created.ok) {
      this.#events.error(`${offline}: its log cannot be created`, {
        topic,
        partition,
        reason: created.message,
      })
      return null
    }
    if (existed) this.#recreated.add(created.log)
    return created.log
  }

  /** The working directory with the fewest logs. A cordoned one comes last, and a full or slow one before it. */
  #chooseDirectory(): LogDirectory | undefined {
    const cordoned = this.#cordonedPaths()
    const rankOf = ({ path, environment: { volume } }: LogDirectory): number =>
      cordoned.includes(path) ? 2 : Number(volume.isFull || volume.isSlow)
    return this.#manager.directories
      .filter(({ isOffline, properties }) => !isOffline && properties !== null)
      .sort((a, b) => rankOf(a) - rankOf(b) || a.logs.size - b.logs.size)[0]
  }

  #deleteUnused(log: Log): void {
    const { topic, partition } = log
    this.#events.info(`Deleting ${topic}-${partition}: it is no longer assigned to this broker`, {
      topic,
      partition,
    })
    this.#manager.remove(log, 'delete')
  }
}
