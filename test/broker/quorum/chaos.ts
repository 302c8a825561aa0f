/**
 * A quorum under seeded faults: crashes, power failures, network partitions, full, slow and failing disks,
 * file descriptor exhaustion, and the loss of one disk at a time.
 */
import { expect } from 'vitest'
import { VoterRepairer } from '../../../src/broker/controller/active/voter-repairer.ts'
import { UNKNOWN_DIRECTORY } from '../../../src/coordination/raft/message.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import {
  configNames,
  QuorumCluster,
  type QuorumNode,
  setConfig,
  setLargeConfig,
} from './support/quorum-cluster.ts'

const ROUNDS = 14
const IDS = [1, 2, 3, 4]
/** A failure of one of these operations is fatal. */
const FAILING = ['sync', 'write', 'syncDirectory', 'rename', 'read'] as const

/** One seeded run of a cluster. Throws if an invariant is violated. */
class Chaos {
  readonly cluster: QuorumCluster
  readonly acknowledged: string[] = []
  readonly counts = { failures: 0, lostDisks: 0 }
  readonly #leaders = new Map<number, number>()
  /** Nodes with an injected disk failure. */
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

  /** Advances time while submitting commands. */
  async load(ms: number): Promise<void> {
    const { cluster } = this
    for (let passed = 0; passed < ms; passed++) {
      await cluster.tick()
      for (const node of cluster.up) this.#check(node)
    }
  }

  #check(node: QuorumNode): void {
    const { id, quorum } = node
    if (quorum.failure !== null && this.#mayFail.delete(id)) {
      // A real broker would exit here.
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
      .submit(this.cluster.roll(40) === 0 ? setLargeConfig(name) : setConfig(name))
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

  /** Fails some disk calls, with EIO or EMFILE. */
  #failDisk(node: QuorumNode): void {
    if (!node.isUp) return
    const { roll } = this.cluster
    const isTransient = roll(2) === 0
    const failing = isTransient ? 'open' : FAILING[roll(FAILING.length)]
    let left = 1 + roll(isTransient ? 30 : 3)
    if (!isTransient) this.#mayFail.add(node.id)
    node.disk.fault = (operation) => {
      if (operation !== failing || left-- <= 0) return null
      return isTransient ? 'EMFILE' : 'EIO'
    }
  }

  /** Loses a disk only if every voter set has directory ids and none lists the previous lost disk. */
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

  /** Heals all faults, and checks that every node has the same image with every acknowledged change. */
  async end(): Promise<void> {
    const { cluster } = this
    cluster.network.heal()
    for (const node of this.#nodes) {
      node.disk.capacityBytes = Number.POSITIVE_INFINITY
      node.disk.fault = () => null
      node.diskMs = () => 1
    }
    // Let pending failures surface and an earlier vote depose the leader. Leadership is stable after that.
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

export async function expectSafetyUnderChaos(seeds: readonly number[]): Promise<void> {
  const total = { acknowledged: 0, failures: 0, lostDisks: 0 }
  for (const seed of seeds) {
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
  expect(total.acknowledged).toBeGreaterThan(seeds.length * 20)
  // Check that the faults actually occurred.
  expect(total.failures).toBeGreaterThan(0)
  expect(total.lostDisks).toBeGreaterThan(0)
}
