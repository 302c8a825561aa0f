/**
 * Keeps the offsets of consumer groups from expiring while their consumers are paused, stopped or failed.
 *
 * A classic group's retention time starts when its last member leaves, so the keeper joins each empty group and leaves again.
 * It writes no offset, and so cannot undo a commit, a reset or a deletion. Committing the offsets again could, and Kafka
 * ignores the time of a commit in an empty classic group.
 */

import type { Assignor } from '../../client/index.ts'
import {
  Admin,
  assignPartitions,
  ClassicMember,
  type Cluster,
  CONSUMER_PROTOCOL_TYPE,
  decodeSubscriptions,
  encodeSubscription,
  isRebalancing,
} from '../../client/internal.ts'
import { bestEffort, messageOf } from '../../common/errors.ts'
import { closeQuietly } from '../../common/resources.ts'
import { limits } from '../../runtime/limits.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { ServiceContext } from './service.ts'

export interface OffsetKeeperOptions extends Pick<ServiceContext, 'world' | 'log' | 'connection'> {
  /** The assignors of the groups' consumers. A consumer that starts during a renewal is refused unless it shares one. */
  readonly assignors: readonly string[]
  readonly sessionTimeoutMs: number
  listGroupIds(): Promise<readonly string[]> | readonly string[]
}

export const OFFSET_KEEPER_CLIENT_ID = 'sluice-offset-keeper'

/** Early, for a service that restarts often, but after its own consumers have joined. */
const FIRST_RENEWAL_MS = 60_000
const REBALANCE_TIMEOUT_MS = 30_000
const NO_PARTITIONS: Assignor = { name: '', assign: () => new Map() }

export class OffsetKeeper {
  readonly #options: OffsetKeeperOptions
  readonly #stop = new AbortController()
  #cluster: Cluster | null = null
  #renewal: { readonly groupId: string; readonly done: Promise<void> } | null = null

  constructor(options: OffsetKeeperOptions) {
    this.#options = options
    void this.#run()
  }

  /** Resolves when the keeper is not in the group. The coordinator refuses to change the offsets of a group with a member. */
  async awaitLeft(groupId: string): Promise<void> {
    if (this.#renewal?.groupId === groupId) await this.#renewal.done
  }

  async close(): Promise<void> {
    this.#stop.abort()
    await this.#cluster?.close()
  }

  async #run(): Promise<void> {
    const { world, log } = this.#options
    const { signal } = this.#stop
    await pause(world.calendar, FIRST_RENEWAL_MS, signal)
    while (!signal.aborted) {
      await this.#renewAll().catch((error) => log.warn(`Could not renew offsets: ${messageOf(error)}`))
      await pause(world.calendar, limits.offsetRenewalMs, signal)
    }
  }

  async #renewAll(): Promise<void> {
    const { world, log, connection, listGroupIds } = this.#options
    const { signal } = this.#stop
    for (const groupId of await listGroupIds()) {
      if (signal.aborted) break
      this.#cluster ??= world.connect({ ...connection, clientId: OFFSET_KEEPER_CLIENT_ID })
      const done = this.#renew(this.#cluster, groupId).catch((error) => {
        if (signal.aborted) return
        log.warn(
          `Could not renew the offsets of group ${groupId}, which expire after offsets.retention.minutes without a member: ${messageOf(error)}`,
        )
      })
      this.#renewal = { groupId, done }
      await done
    }

    await closeQuietly(this.#cluster, log)
    this.#cluster = null
  }

  async #renew(cluster: Cluster, groupId: string): Promise<void> {
    const { assignors, sessionTimeoutMs } = this.#options
    const admin = new Admin(cluster)
    const offsets = await admin.listGroupOffsets(groupId)
    if (offsets.length === 0) return
    const [group] = await admin.describeGroups([groupId])
    if (group?.members.length !== 0) return

    // In a group with a member, the offsets of topics without a subscriber expire by the time of their commit.
    const topics = [...new Set(offsets.map(({ topic }) => topic))]
    const metadata = encodeSubscription({ topics, userData: null, owned: [], generation: -1, rack: null })
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS }
    const member = new ClassicMember(cluster, { groupId, instanceId: null, ...timeouts })
    try {
      await member.join({
        type: CONSUMER_PROTOCOL_TYPE,
        protocols: () => assignors.map((name) => ({ name, metadata })),
        // A consumer that has joined meanwhile gets its partitions in the rebalance that the leave starts.
        assign: (joined) => assignPartitions(NO_PARTITIONS, decodeSubscriptions(joined), new Map()),
      })
    } catch (error) {
      if (!isRebalancing(error)) throw error
    } finally {
      // Otherwise the session timeout removes the member.
      await bestEffort(member.leave())
      member.link.close()
    }
  }
}
