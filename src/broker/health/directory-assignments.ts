/**
 * Reports to the controller which replicas lie in an impaired log directory, so that it relieves only those (KIP-858).
 *
 * A broker with several directories chooses one for each replica, and the metadata does not otherwise record the choice.
 */
import type { Impairment } from '../../coordination/health/impairments.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { storesDirectories } from '../../coordination/metadata/record-versions.ts'
import { assignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import { limits } from '../../runtime/limits.ts'
import type { LogManager } from '../../storage/directories/log-manager.ts'
import { assignReplicasToDirsCommand } from '../controller/commands/broker-lifecycle-commands.ts'
import type { Controller } from '../controller/controller.ts'

interface Assignment {
  readonly directoryId: string
  readonly topicId: string
  readonly partitionIndex: number
}

export class DirectoryAssignments {
  readonly #brokerId: number
  readonly #logs: Pick<LogManager, 'directories'>
  readonly #controller: Pick<Controller, 'call'>
  #isSending = false

  constructor(brokerId: number, logs: Pick<LogManager, 'directories'>, controller: Pick<Controller, 'call'>) {
    this.#brokerId = brokerId
    this.#logs = logs
    this.#controller = controller
  }

  /** Call repeatedly. Sends some of the assignments that the image lacks, unless a request is in flight. */
  async send(image: MetadataImage, brokerEpoch: bigint, impairments: readonly Impairment[]): Promise<void> {
    const impairedIds = impairments.flatMap(({ directoryIds }) => directoryIds ?? [])
    if (this.#isSending || impairedIds.length === 0 || !storesDirectories(image.features)) return
    const missing = this.#missing(image, impairedIds)
    if (missing.length === 0) return

    const directories = [...Map.groupBy(missing, ({ directoryId }) => directoryId)].map(
      ([id, inDirectory]) => ({
        id,
        topics: [...Map.groupBy(inDirectory, ({ topicId }) => topicId)].map(([topicId, partitions]) => ({
          topicId,
          partitions,
        })),
      }),
    )
    const request = { brokerId: this.#brokerId, brokerEpoch, directories }
    this.#isSending = true
    // After an error the assignments are still missing, so the next call sends them again.
    await this.#controller.call(assignReplicasToDirsCommand, assignReplicasToDirs.versions.max, request)
    this.#isSending = false
  }

  /** Also finds the replicas that have moved out of an impaired directory. */
  #missing(image: MetadataImage, impairedIds: readonly string[]): Assignment[] {
    const missing: Assignment[] = []
    for (const { properties, logs } of this.#logs.directories)
      for (const { topicId, partition: partitionIndex } of logs.values()) {
        const partition = image.topics.get(topicId ?? '')?.partitions.get(partitionIndex)
        const position = partition?.replicas.indexOf(this.#brokerId) ?? -1
        if (properties === null || topicId === null || position < 0) continue
        const { directoryId } = properties
        const recordedId = partition?.directories[position] ?? ''
        if (recordedId === directoryId || !impairedIds.some((id) => id === directoryId || id === recordedId))
          continue
        if (
          missing.push({ directoryId, topicId, partitionIndex }) === limits.directoryAssignmentsPerRequestMax
        )
          return missing
      }
    return missing
  }
}
