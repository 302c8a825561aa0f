/**
 * The only member of a group with `offsets.commit.delay.ms`. It commits often, and sometimes rewinds. After a failure it fetches its
 * offset before it commits again, so that the commits between two fetches went to one coordinator.
 */
import { ClientError } from '../../client/index.ts'
import { Admin, type Cluster, committedOffsets } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import { COMMIT_DELAY_MS, type DelayedCommits } from '../delayed-commits.ts'
import { ManualMember } from './manual-member.ts'

const GROUP = 'delayed'
const PAUSE_MS_MAX = 120
const READ_SHARE = 0.03
const REWIND_SHARE = 0.03
const TIMEOUT_MS = 6_000

export class DelayedCommitter {
  readonly #cluster: Cluster
  readonly #history: DelayedCommits
  readonly #random: SeededRandom
  readonly #partition: { readonly topic: string; readonly partition: number }
  readonly #member: ManualMember
  #position = 0
  #isJoined = false
  #mustFetch = false

  constructor(cluster: Cluster, history: DelayedCommits, random: SeededRandom, topic: string) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#partition = { topic, partition: 0 }
    const timeouts = { sessionTimeoutMs: TIMEOUT_MS, rebalanceTimeoutMs: TIMEOUT_MS }
    this.#member = new ManualMember(cluster, { groupId: GROUP, topics: [topic], ...timeouts })
  }

  /** Also delays the commits of `otherGroups`. */
  async run(isOver: () => boolean, otherGroups: readonly string[]): Promise<void> {
    const set = { 'offsets.commit.delay.ms': String(COMMIT_DELAY_MS) }
    let groups = [GROUP, ...otherGroups].map((name) => ({ type: 'group' as const, name, set }))
    while (!isOver()) {
      try {
        if (groups.length > 0) await new Admin(this.#cluster).alterConfigs(groups)
        groups = []
        await this.#step()
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#cluster.forgetCoordinator(GROUP)
      }
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
    }
    this.#member.close()
  }

  async #step(): Promise<void> {
    if (this.#mustFetch || this.#random.chance(READ_SHARE)) await this.#fetch()
    if (!this.#isJoined) await this.#member.join()
    this.#isJoined = true

    this.#position = this.#random.chance(REWIND_SHARE) ? this.#position >> 1 : this.#position + 1
    const { commits } = this.#history
    const commit = { offset: this.#position, invokedMs: this.#nowMs(), acknowledgedMs: null as number | null }
    const metadata = String(commits.push(commit) - 1)
    this.#mustFetch = true
    this.#isJoined = await this.#member.commit([{ ...this.#partition, offset: commit.offset, metadata }])
    if (!this.#isJoined) return
    commit.acknowledgedMs = this.#nowMs()
    this.#mustFetch = false
  }

  async #fetch(): Promise<void> {
    this.#mustFetch = true
    const [found] = await committedOffsets(this.#cluster, GROUP, [this.#partition])
    const foundIndex = found?.metadata ? Number(found.metadata) : -1
    this.#history.fetches.push({ foundIndex, commitCount: this.#history.commits.length })
    this.#mustFetch = false
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
