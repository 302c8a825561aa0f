/**
 * The client of the share coordinators, for the group coordinator and for share partitions.
 *
 * It finds each coordinator in the metadata image, calls a local one directly, and retries across leader changes until
 * a deadline. Epochs make it safe to repeat a command. The promises never reject.
 */

import { backoffMs } from '../../../common/backoff.ts'
import { coordinatorPartition } from '../../../coordination/coordinator-partition.ts'
import { type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import {
  errorResult,
  type ShareStateCommand,
  type ShareStateResult,
} from '../../../coordination/share/coordinator/decide.ts'
import { SHARE_STATE_TOPIC, sharePartitionKey } from '../../../coordination/share/coordinator/state.ts'
import { shareLimits } from '../../../coordination/share/limits.ts'
import { toOffset } from '../../../coordination/share/state-batches.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'
import { sendStateCommands } from './state-requests.ts'

export type PersisterServices = ChannelServices

export interface TopicIdPartition {
  readonly topicId: string
  readonly partition: number
}

export interface PartitionAtEpoch extends TopicIdPartition {
  /** A reset needs a higher epoch than the stored one, and a deletion at least the same. */
  readonly stateEpoch: number
}

export interface InitialState extends PartitionAtEpoch {
  /** -1 leaves it to `share.auto.offset.reset`. */
  readonly startOffset: bigint
}

export interface PartitionResult extends TopicIdPartition {
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** The start offset and the count are -1 until the share partition has a position. */
export interface StateSummary extends PartitionResult {
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly startOffset: bigint
  readonly deliveryCompleteCount: number
}

const RETRIABLE: ReadonlySet<number> = new Set([
  errorCode.NOT_COORDINATOR,
  errorCode.COORDINATOR_NOT_AVAILABLE,
  errorCode.COORDINATOR_LOAD_IN_PROGRESS,
])

/** A share coordinator reports these defaults for a partition that it does not know. */
function hasNoState({ errorCode: code, stateEpoch, startOffset }: StateSummary): boolean {
  return code === 0 && stateEpoch === 0 && startOffset === -1n
}

function groupCoordinatorEpoch(image: MetadataImage, groupId: string): number | undefined {
  const partitions = topicByName(image, '__consumer_offsets')?.partitions
  return partitions?.get(coordinatorPartition(groupId, partitions.size))?.leaderEpoch
}

export class SharePersister {
  readonly #services: () => PersisterServices
  readonly #submitLocally: (command: ShareStateCommand) => Promise<ShareStateResult>
  readonly #createTopic: () => Promise<void>
  readonly #channel: BrokerChannel<ShareStateCommand, ShareStateResult>
  #creation: Promise<void> | null = null
  #isClosed = false

  constructor(
    services: () => PersisterServices,
    submitLocally: (command: ShareStateCommand) => Promise<ShareStateResult>,
    createTopic: () => Promise<void>,
  ) {
    this.#services = services
    this.#submitLocally = submitLocally
    this.#createTopic = createTopic
    this.#channel = new BrokerChannel(services, 'share-state', sendStateCommands)
  }

  /** Like the next two methods, returns the results in the order of `partitions`. */
  initialize(groupId: string, partitions: readonly InitialState[]): Promise<PartitionResult[]> {
    return this.#executeEach(partitions, ({ topicId, partition, stateEpoch, startOffset }) => ({
      type: 'initialize',
      id: { groupId, topicId, partition },
      stateEpoch,
      startOffset: toOffset(startOffset),
    }))
  }

  delete(groupId: string, partitions: readonly PartitionAtEpoch[]): Promise<PartitionResult[]> {
    return this.#executeEach(partitions, ({ topicId, partition, stateEpoch }) => ({
      type: 'delete',
      id: { groupId, topicId, partition },
      stateEpoch,
    }))
  }

  readSummary(groupId: string, partitions: readonly TopicIdPartition[]): Promise<StateSummary[]> {
    return this.#executeEach(partitions, ({ topicId, partition }) => ({
      type: 'read-summary',
      id: { groupId, topicId, partition },
    }))
  }

  /** Returns the initialized `partitions` that have no state, and warns about them. */
  async findMissing(groupId: string, partitions: readonly TopicIdPartition[]): Promise<TopicIdPartition[]> {
    const missing = (await this.readSummary(groupId, partitions)).filter(hasNoState)
    const { world, quorum } = this.#services()
    for (const { topicId, partition } of missing) {
      const name = `${quorum.image.topics.get(topicId)?.name}-${partition}`
      world.log.warn(
        `Share group ${JSON.stringify(groupId)} has lost its state of ${name}, and starts over there`,
        {
          group: groupId,
        },
      )
    }
    return missing
  }

  /** After COORDINATOR_NOT_AVAILABLE, the command may or may not have taken effect. */
  async execute(command: ShareStateCommand): Promise<ShareStateResult> {
    const { world, quorum } = this.#services()
    const deadlineMs = world.clock.monotonicMs() + shareLimits.persisterDeadlineMs
    const isGroupChange = command.type === 'initialize' || command.type === 'delete'
    const groupEpoch = isGroupChange ? groupCoordinatorEpoch(quorum.image, command.id.groupId) : null
    for (let attempt = 1; !this.#isClosed && world.clock.monotonicMs() < deadlineMs; attempt++) {
      // The group's next coordinator resumes the change, and a late attempt could undo what it does afterwards.
      if (isGroupChange && groupCoordinatorEpoch(quorum.image, command.id.groupId) !== groupEpoch) break
      const result = await this.#attempt(command)
      // The coordinator's broker may not have seen a new topic yet.
      const isBehind =
        result?.errorCode === errorCode.UNKNOWN_TOPIC_OR_PARTITION &&
        quorum.image.topics.get(command.id.topicId)?.partitions.has(command.id.partition)
      if (result !== null && !RETRIABLE.has(result.errorCode) && !isBehind) return result
      await pause(world.clock, backoffMs({ initialMs: 1, maxMs: shareLimits.persisterBackoffMsMax }, attempt))
    }
    return errorResult(errorCode.COORDINATOR_NOT_AVAILABLE)
  }

  follow(image: MetadataImage): void {
    this.#channel.follow(image)
  }

  close(): void {
    this.#isClosed = true
    this.#channel.close()
  }

  #executeEach<Item extends TopicIdPartition>(
    items: readonly Item[],
    commandOf: (item: Item) => ShareStateCommand,
  ): Promise<StateSummary[]> {
    return Promise.all(
      items.map(async (item) => {
        const result = await this.execute(commandOf(item))
        return {
          topicId: item.topicId,
          partition: item.partition,
          errorCode: result.errorCode,
          errorMessage: result.errorMessage,
          stateEpoch: result.stateEpoch,
          leaderEpoch: result.leaderEpoch,
          startOffset: BigInt(result.startOffset),
          deliveryCompleteCount: result.deliveryCompleteCount,
        }
      }),
    )
  }

  /** Resolves with null if no coordinator responded. */
  #attempt(command: ShareStateCommand): Promise<ShareStateResult | null> {
    const { quorum, config } = this.#services()
    const partitions = topicByName(quorum.image, SHARE_STATE_TOPIC)?.partitions
    if (partitions === undefined) return this.#ensureTopic().then(() => null)
    const index = coordinatorPartition(sharePartitionKey(command.id), partitions.size)
    const leader = partitions.get(index)?.leader ?? -1
    return leader === config.nodeId ? this.#submitLocally(command) : this.#channel.send(leader, command)
  }

  #ensureTopic(): Promise<void> {
    this.#creation ??= this.#createTopic()
      .catch((error: unknown) =>
        this.#services().world.log.warn(`Failed to create ${SHARE_STATE_TOPIC}`, { reason: String(error) }),
      )
      .finally(() => {
        this.#creation = null
      })
    return this.#creation
  }
}
