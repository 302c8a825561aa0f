/**
 * The whole host of a quorum's nodes under faults that follow from a seed: deaths, power cuts, cuts in the network, full, slow
 * and failing disks, want of file descriptors, and a disk at a time that is lost for good.
 */
import { describe, expect, it } from 'vitest'
import { VoterRepairer } from '../../../src/broker/controller/voter-repairer.ts'
import { UNKNOWN_DIRECTORY } from '../../../src/coordination/raft/message.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import {
  configNames,
  largeSetting,
  QuorumCluster,
  type QuorumNode,
  setting,
} from './support/quorum-cluster.ts'

const SEEDS = 12
const ROUNDS = 14
const IDS = [1, 2, 3, 4]
/** A disk on which one of these fails ends the process. */
const FAILING = ['sync', 'write', 'syncDirectory', 'rename', 'read'] as const

/** One life of a cluster under faults that follow from the seed alone; throws when a promise is broken. */
class Chaos {
  readonly cluster: QuorumCluster
  readonly acknowledged: string[] = []
  readonly counts = { failures: 0, lostDisks: 0 }
  readonly #leaders = new Map<number, number>()
  /** Nodes whose disks were told to fail. */
  readonly #mayFail = new Set<number>()
  /** The last disk that was lost. */
  #lostDisk: string | null = null
  #count = 0

  constructor(seed: number) {
    this.cluster = new QuorumCluster({ seed, bytesBetweenSnapshots: seed % 3 === 0 ? 1e9 : 1_500 })
  }

  get #nodes(): QuorumNode[] {
    return IDS.map((id) => this.cluster.node(id))
  }

  #node(): QuorumNode {
    return this.cluster.node(1 + this.cluster.roll(IDS.length))
  }

  /** Time passes under load. */
  async load(ms: number): Promise<void> {
    const { cluster } = this
    for (let passed = 0; passed < ms; passed++) {
      await cluster.tick()
      for (const node of cluster.up) this.#look(node)
    }
  }

  #look(node: QuorumNode): void {
    const { id, quorum } = node
    if (quorum.failure !== null && this.#mayFail.delete(id)) {
      // The broker ends its process then.
      this.counts.failures++
      node.kill(this.cluster.roll(2) === 0 ? this.cluster.roll : undefined)
      return
    }
    if (quorum.failure !== null) throw quorum.failure
    if (!quorum.isActive) return
    const known = this.#leaders.get(quorum.activeEpoch) ?? id
    if (known !== id) throw new Error(`${known} and ${id} lead epoch ${quorum.activeEpoch}`)
    this.#leaders.set(quorum.activeEpoch, id)
    if (this.cluster.roll(8) === 0) this.#submit(quorum)
  }

  #submit(quorum: QuorumNode['quorum']): void {
    const name = `c${String(this.#count++).padStart(5, '0')}`
    quorum
      .submit(this.cluster.roll(40) === 0 ? largeSetting(name) : setting(name))
      .then(() => this.acknowledged.push(name))
      .catch(() => {})
  }

  async fault(): Promise<void> {
    const { cluster } = this
    const node = this.#node()
    const other = this.#node()
    switch (cluster.roll(16)) {
      case 0:
        node.kill()
        break
      case 1:
        node.kill(cluster.roll)
        break
      case 2:
        for (const one of cluster.up) one.kill(cluster.roll)
        break
      case 3:
        if (node !== other) cluster.cut(node, other)
        break
      case 4:
        if (node !== other) cluster.cutOneWay(node, other)
        break
      case 5:
        cluster.network.heal()
        break
      case 6:
        cluster.network.breakStreams(`node-${node.id}`, `node-${other.id}`)
        break
      case 7:
        node.disk.capacityBytes = node.disk.usedBytes() + cluster.roll(3_000)
        break
      case 8:
        for (const one of cluster.up) one.disk.capacityBytes = Number.POSITIVE_INFINITY
        break
      case 9:
        this.#slowDown(node)
        break
      case 10:
      case 13:
      case 14:
        this.#failDisk(node)
        break
      case 11:
        await this.#loseDisk(node)
        break
      case 12:
        for (const one of this.#nodes) one.diskMs = () => 1
        break
      default:
        if (node.isUp && cluster.up.length > 2 && node.quorum.failure === null) await node.stop()
    }
    if (cluster.roll(3) > 0) for (const one of this.#nodes) await this.start(one)
  }

  #slowDown(node: QuorumNode): void {
    const { roll } = this.cluster
    const slowestMs = 1 + roll(200)
    node.diskMs = () => 1 + roll(slowestMs)
  }

  /** Some calls fail: for good, or for want of a file descriptor. */
  #failDisk(node: QuorumNode): void {
    if (!node.isUp) return
    const { roll } = this.cluster
    const isPassing = roll(2) === 0
    const failing = isPassing ? 'open' : FAILING[roll(FAILING.length)]
    let left = 1 + roll(isPassing ? 30 : 3)
    if (!isPassing) this.#mayFail.add(node.id)
    node.disk.fault = (operation) => {
      if (operation !== failing || left-- <= 0) return null
      return isPassing ? 'EMFILE' : 'EIO'
    }
  }

  /** The next one only when no set of voters names the last one any more, and each names disks. */
  async #loseDisk(node: QuorumNode): Promise<void> {
    const { up } = this.cluster
    const isSafe = up.every(({ quorum }) => {
      const { voters, kraftVersion } = quorum.status
      const isLost = (id: string): boolean => id === UNKNOWN_DIRECTORY || id === this.#lostDisk
      return (
        kraftVersion === 1 && voters.length >= 3 && !voters.some(({ directoryId }) => isLost(directoryId))
      )
    })
    if (up.length < IDS.length || !isSafe) return
    this.counts.lostDisks++
    this.#lostDisk = node.quorum.status.voters.find(({ id }) => id === node.id)?.directoryId ?? null
    node.wipe()
    await this.start(node)
  }

  async start(node: QuorumNode): Promise<void> {
    if (node.isUp) return
    this.#mayFail.delete(node.id)
    node.disk.capacityBytes = Number.POSITIVE_INFINITY
    node.disk.fault = () => null
    await node.start()
    new VoterRepairer(node.quorum, { clock: this.cluster.clock, log: silentLog }, new Map()).start()
  }

  /** All is well again: everybody serves the same, and everything that was acknowledged. */
  async end(): Promise<void> {
    const { cluster } = this
    cluster.network.heal()
    for (const node of this.#nodes) {
      node.disk.capacityBytes = Number.POSITIVE_INFINITY
      node.disk.fault = () => null
      node.diskMs = () => 1
    }
    // What has failed shows now; a vote from before may still depose the leader. After that, one leads on.
    for (const passedMs of [300, 3_000]) {
      for (const node of this.#nodes) await this.start(node)
      await this.load(passedMs)
    }
    for (const node of this.#nodes) await this.start(node)
    await cluster.until(() => cluster.leader() !== null, 'a leader at the end')
    await cluster.set('last')
    await cluster.until(
      () => cluster.up.every((node) => node.quorum.appliedOffset === cluster.theLeader.log.logEndOffset),
      'all have caught up',
    )
    const names = configNames(cluster.theLeader)
    for (const node of cluster.up) expect(configNames(node)).toEqual(names)
    expect(this.acknowledged.filter((name) => !names.includes(name))).toEqual([])
    for (const node of cluster.up) node.kill()
  }
}

describe('the quorum under faults', () => {
  it('loses nothing that it acknowledged, and has one controller in each epoch', async () => {
    const total = { acknowledged: 0, failures: 0, lostDisks: 0 }
    for (let seed = 1; seed <= SEEDS; seed++) {
      const chaos = new Chaos(seed)
      try {
        for (const id of IDS) await chaos.start(chaos.cluster.node(id))
        for (let round = 0; round < ROUNDS; round++) {
          await chaos.load(50 + chaos.cluster.roll(400))
          await chaos.fault()
        }
        await chaos.end()
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error })
      }
      total.acknowledged += chaos.acknowledged.length
      total.failures += chaos.counts.failures
      total.lostDisks += chaos.counts.lostDisks
    }
    expect(total.acknowledged).toBeGreaterThan(SEEDS * 20)
    // Faults that never happen prove nothing.
    expect(total.failures).toBeGreaterThan(0)
    expect(total.lostDisks).toBeGreaterThan(0)
  }, 180_000)
})
