/** An operator who pauses, resumes and rewinds running groups, as `sluice group` does. */
import { ClientError } from '../../../../client/index.ts'
import { brokerError, type Cluster } from '../../../../client/internal.ts'
import { topicByName } from '../../../../coordination/metadata/image/image.ts'
import {
  type HoldResponse,
  moveGroup,
  pauseGroup,
} from '../../../../protocol/extensions/groups/group-holds.ts'
import type { KafkajsGroup, PlacedRecord } from '../../../kafkajs-group-history.ts'
import type { Simulation } from '../../../simulation.ts'

const RETRY_MS = 200

export class GroupOperator {
  readonly #simulation: Simulation
  readonly #cluster: Cluster
  /** The groups that it has ever tried to pause. */
  readonly #pausedIds = new Set<string>()

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    this.#cluster = simulation.client('group operator', { requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 })
  }

  async pause(groupId: string): Promise<void> {
    this.#pausedIds.add(groupId)
    await this.#setPaused(groupId, true)
  }

  /** A pause whose request has timed out can take effect after its resume. So this resumes each group again. */
  async resumeAll(): Promise<void> {
    for (const groupId of this.#pausedIds)
      while (!(await this.#setPaused(groupId, false))) await this.#cluster.pause(RETRY_MS)
  }

  /** Moves the group back to a record that it has passed. */
  async rewind(group: KafkajsGroup, { partition, offset }: PlacedRecord): Promise<void> {
    const { id: groupId, topic } = group
    const [topicId = ''] = this.#simulation.nodes.flatMap(({ image }) => topicByName(image, topic)?.id ?? [])
    const partitions = [{ partition, fromOffset: -1n, toOffset: BigInt(offset) }]
    const request = { groupId, isSkip: false, topics: [{ topic, topicId, partitions }] }

    const rewind = { partition, offset, deliveredCount: group.delivered.length, isAcknowledged: false }
    group.rewinds.push(rewind)
    rewind.isAcknowledged = await this.#request(`rewinds to ${partition}@${offset}`, groupId, (nodeId) =>
      this.#cluster.request(nodeId, moveGroup, request),
    )
  }

  #setPaused(groupId: string, isPaused: boolean): Promise<boolean> {
    const request = { groupId, topics: [], isPaused, durationMs: -1n }
    return this.#request(isPaused ? 'pauses' : 'resumes', groupId, (nodeId) =>
      this.#cluster.request(nodeId, pauseGroup, request),
    )
  }

  /** Makes one attempt, and returns whether the coordinator has acknowledged it. */
  async #request(
    what: string,
    groupId: string,
    send: (nodeId: number) => Promise<HoldResponse>,
  ): Promise<boolean> {
    const { transcript } = this.#simulation
    try {
      await this.#cluster.atCoordinator(groupId, async (nodeId) => {
        const { errorCode, errorMessage } = await send(nodeId)
        if (errorCode !== 0) throw brokerError(errorCode, `group ${groupId}`, errorMessage)
      })
      transcript.note(groupId, `the operator ${what}`)
      return true
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      transcript.note(groupId, `the operator ${what}, and gets ${error.code}`)
      return false
    }
  }
}
