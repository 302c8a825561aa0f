/**
 * One seeded run of a cluster that trusts its bucket with the only copy. The invariants:
 *
 * - **Only copy:** no deletion takes the last copy of a record that a timeline retains (`bucket-watch.ts`).
 * - **Good point:** a point that is listed without damage, after a full pass of the verification, restores exactly.
 * - **Served records:** each timeline serves what it retains, including the uploads that continue its logs.
 * - **Progress:** deleted data leaves the bucket, and health warns of conflicts and losses, and of nothing else.
 */
import assert from 'node:assert/strict'
import { recover } from '../../../../src/broker/node/offline/recover.ts'
import { createRestorePoint, listRestorePoints } from '../../../../src/client/admin/cluster/backups.ts'
import { clusterHealth } from '../../../../src/client/admin/cluster/health.ts'
import { lookUpOffset } from '../../../../src/client/internal.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'
import { backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { BucketWatch } from './bucket-watch.ts'
import { createStage } from './stage.ts'
import { NEVER, readFrom, Timeline, valuesOnDisk } from './timeline.ts'

const SETTINGS = {
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': '300',
  'backup.interval.ms': '1000',
  'log.retention.check.interval.ms': '500',
  'object.store.verify.interval.ms': '3000',
  'object.store.verify.requests.per.second': '1000',
  'balancer.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
}
/** Longer than `segment.ms`, so that each step closes a segment. */
const STEP_MS = 450
/** Two sweeps and two passes of the verification. */
const SETTLE_MS = 8_000
const PROGRESS_MS = 90_000
/** The clocks of the nodes drift. */
const CLOCK_SLACK_MS = 200
const LATEST = -1n
const EARLIEST = -2n
const EARLIEST_PENDING_UPLOAD = -6n
const CONFLICT = /has stopped deleting objects/
const UNREADABLE = /Tiered partitions with unreadable records/

const SCENARIOS = { crashes, damage, fullBucket, recovery, rollback, copy }

export function variantOf(seed: number) {
  const names = Object.keys(SCENARIOS)
  const scenario = names[seed % names.length]
  const round = Math.floor(seed / names.length)
  return {
    scenario,
    hasBackups: round % 2 === 0,
    nodes: scenario === 'recovery' || round % 11 === 10 ? 3 : 1,
    losesObjects: scenario === 'damage' || round % 5 === 4,
  }
}

class Run {
  watch = new BucketWatch()
  stages = []
  restoreCount = 0

  constructor(seed: number, keepsLines: boolean) {
    Object.assign(this, variantOf(seed), { seed, keepsLines })
    this.stage = this.addStage()
    this.simulation = this.stage.simulation
    this.random = this.simulation.random.stream('faults')
    this.watch.attach(this.stage.store)
    this.watch.timelines = [new Timeline('original', this.stage)]
  }

  /** The timeline of the original machines. */
  get main() {
    return this.watch.timelines[0]
  }

  /** False if the cluster has never used the bucket, because its tiered topic was deleted at once. */
  get usesBucket() {
    return this.hasBackups || [...this.watch.origins.keys()].some((key) => key.startsWith('tiered/'))
  }

  addStage() {
    const { seed, nodes, keepsLines, watch } = this
    const index = this.stages.length
    const settings = {
      ...SETTINGS,
      'backup.enable': String(this.hasBackups),
      'backup.retention.ms': String(this.losesObjects && seed % 7 > 1 ? 60_000 : 2_000 + (seed % 7) * 2_000),
    }
    const wrapStore = (connected) => watch.wrap(connected, () => watch.timelines[index])
    this.stages.push(
      createStage({ seed: seed + index * 1e9, nodes, settings, keepsLines, wrapStore, beside: this.stage }),
    )
    return this.stages[index]
  }

  async pass(ms: number) {
    await this.simulation.pass(ms)
    this.watch.check()
  }

  async until(what: string, findObstacle) {
    for (let waitedMs = 0; ; waitedMs += 1_000) {
      const obstacle = await findObstacle()
      if (!obstacle) return
      assert.ok(waitedMs < PROGRESS_MS, `progress: ${what}: ${obstacle}`)
      await this.pass(1_000)
    }
  }

  async work(steps: number, timelines = [this.main]) {
    for (let step = 0; step < steps; step++) {
      for (const timeline of timelines) await timeline.step()
      await this.pass(STEP_MS)
    }
  }

  async workUnderFaults(steps: number, timelines = [this.main]) {
    const { random, stage } = this
    stage.store.faults = random.chance(0.5)
      ? {}
      : { latencyMsMax: random.chance(0.5) ? 10 : 80, lostResponseChance: 0.01, lateChance: 0.02 }
    for (let step = 0; step < steps; step++) {
      await this.work(1, timelines)
      if (this.losesObjects && random.chance(0.3)) this.watch.damage(this.main)
      if (random.chance(0.1)) await this.crash(this.main.pick(timelines))
    }
    stage.store.faults = {}
  }

  async crash(timeline) {
    const { simulation } = timeline.stage
    const node = timeline.pick(simulation.nodes)
    await this.pass(this.random.below(300))
    timeline.note(`Crashing ${node.host}`)
    if (this.random.chance(0.5)) node.kill()
    else node.losePower()
    await this.pass(this.random.below(3_000))
    await simulation.start()

    // The log start offset is checkpointed at intervals, so a crash can undo DeleteRecords.
    for (const topic of timeline.topics.keys()) {
      const startOffset = await this.stage.run(lookUpOffset(timeline.cluster, topic, 0, EARLIEST))
      for (const record of timeline.records)
        if (record.topic === topic && record.offset >= startOffset) record.deletedMs = NEVER
    }
  }

  async warningsOf({ cluster }): Promise<string> {
    const { warnings } = await this.stage.run(cluster.retrying(() => clusterHealth(cluster, 4_000)))
    return warnings.filter((warning) => !warning.includes('elect-leader')).join(' ')
  }

  untilWarned(timeline, pattern: RegExp) {
    return this.until(`${timeline.name} does not warn of ${pattern}`, async () => {
      const warnings = await this.warningsOf(timeline)
      return !pattern.test(warnings) && `its warnings are "${warnings}"`
    })
  }

  untilSwept() {
    const deleted = new Set(
      this.main.records.filter(({ deletedMs }) => deletedMs !== NEVER).map(({ value }) => value),
    )
    return this.until('deleted records stay in the bucket', () => this.watch.keysWithOnly(deleted)[0])
  }

  /** Ends the main timeline. `replaceDisks` leaves the stopped nodes with older data, which knows `topics`. */
  async loseHistory(name: string, topics, replaceDisks, mustAdopt = (_topic: string) => true) {
    const { main, stage, simulation } = this
    const uploadedEnds = new Map()
    for (const topic of main.topics.keys())
      uploadedEnds.set(topic, await stage.run(lookUpOffset(main.cluster, topic, 0, EARLIEST_PENDING_UPLOAD)))
    const { newestPointMs } = await stage.run(listRestorePoints(main.cluster))
    await this.pass(this.random.below(300))
    for (const node of simulation.nodes) node.losePower()
    main.note('Lost the cluster')
    const isIntact = !(this.losesObjects && this.random.chance(0.5))
    if (!isIntact) this.watch.damage(main)

    const survivors = await replaceDisks()
    const next = main.fork(
      name,
      stage,
      topics,
      ({ topic, offset, value }) =>
        (isIntact && mustAdopt(topic) && offset < uploadedEnds.get(topic)) ||
        survivors.every((node) => valuesOnDisk(node, topic).includes(value)),
    )
    for (const record of next.records)
      record.isAfterLastPoint = record.isStranded && record.ackedMs > newestPointMs - CLOCK_SLACK_MS
    this.watch.timelines = [next]
    await simulation.start()
  }

  /** What stale disks miss: the enabling of tiering, a new topic, uploads, and sweeps. */
  async advanceUnseen() {
    const { main, random } = this
    if (random.chance(0.6))
      for (const [topic, isTiered] of main.topics) if (!isTiered) await main.enableTiering(topic)
    if (random.chance(0.6)) await main.createTopic(true)
    await this.work(3 + random.below(5))
    if (random.chance(0.35)) await this.pass(SETTLE_MS)
  }

  /** The topics of a snapshot are known only when every node has the last change on its disk. */
  async settledTopics() {
    await this.pass(600)
    return new Map(this.main.topics)
  }
}

async function checkUndisturbed(run: Run) {
  if (run.losesObjects) return
  await run.untilSwept()
  await run.until('a false alarm', () => run.warningsOf(run.main))
}

async function crashes(run: Run) {
  await run.workUnderFaults(8)
  await run.crash(run.main)
  await run.workUnderFaults(4)
  await checkUndisturbed(run)
}

async function damage(run: Run) {
  await run.workUnderFaults(8)
  for (let count = 1 + run.random.below(8); count > 0; count--) run.watch.damage(run.main)
}

async function fullBucket(run: Run) {
  const { main, watch } = run
  watch.isFull = true
  main.note('The bucket is full')
  await run.workUnderFaults(4)
  await main.deleteTopic([...main.topics.keys()][0])
  // With backups, the newest point still needs the records.
  if (run.hasBackups || run.losesObjects) await run.pass(SETTLE_MS)
  else await run.untilSwept()

  watch.isFull = false
  main.note('The bucket has space')
  await run.work(2)
  await checkUndisturbed(run)
}

async function recovery(run: Run) {
  const { simulation, stage, watch } = run
  const survivor = run.main.pick(simulation.nodes)
  const topics = await run.settledTopics()
  await stage.run(survivor.stop())
  await run.advanceUnseen()
  await run.loseHistory('recovered', topics, async () => {
    for (const node of simulation.nodes) if (node !== survivor) node.wipe()
    await stage.run(
      survivor.offline((world) => recover(world, { directories: [DATA], keep: [], execute: true })),
    )
    return [survivor]
  })

  await run.workUnderFaults(4)
  if (
    run.main.retained.some(
      ({ topic, value, isStranded }) => isStranded && !topics.has(topic) && watch.isInSegment(value),
    )
  )
    await run.untilWarned(run.main, run.hasBackups ? CONFLICT : /cannot account for/)
}

async function rollback(run: Run) {
  const { nodes } = run.simulation
  const topics = await run.settledTopics()
  const disks = nodes.map((node) => node.copyDisk())
  const { records, nowMs: snapshotMs } = run.main
  await run.advanceUnseen()

  const usedBucket = run.usesBucket
  const replaceDisks = () => {
    for (const [index, node] of nodes.entries()) node.disk = disks[index]
    return nodes
  }
  // The uploads could be those of a copy, so the cluster declines the ones that would delete records which it retains.
  // The snapshot may also lack an earlier deletion from a plain topic.
  const mustAdopt = (topic: string) =>
    !records.some(
      (one) =>
        one.topic === topic && (one.deletedMs >= snapshotMs || !topics.get(topic)) && one.deletedMs !== NEVER,
    )
  await run.loseHistory('rolledBack', topics, replaceDisks, mustAdopt)

  if (usedBucket) await run.untilWarned(run.main, CONFLICT)
  await run.workUnderFaults(6)
}

async function copy(run: Run) {
  const { main, watch } = run
  const topics = await run.settledTopics()
  const stage = run.addStage()
  for (const node of stage.simulation.nodes) node.disk = node.copyDisk(run.simulation.node(node.id).disk)
  const staging = main.fork('staging', stage, topics, () => true)
  watch.timelines.push(staging)
  main.unnoticedCopy = staging

  const usedBucket = run.usesBucket
  const snapshotCount = main.records.length
  if (run.random.chance(0.6)) await run.advanceUnseen()
  await stage.simulation.start()
  // The copy may adopt what the original has uploaded since the snapshot.
  for (const record of main.records.slice(snapshotCount))
    staging.records.push({ ...record, isStranded: true, releasedMs: 0, deletedMs: NEVER })

  // A new leader refuses DeleteRecords above its high watermark, and ListOffsets waits for that.
  for (const topic of topics.keys()) await stage.run(lookUpOffset(staging.cluster, topic, 0, LATEST))
  await staging.deleteRecords(staging.pick([...topics.keys()]))
  if (run.random.chance(0.5)) await staging.deleteTopic(staging.pick([...topics.keys()]))
  await run.work(2, [staging])
  for (const timeline of usedBucket ? watch.timelines : []) await run.untilWarned(timeline, CONFLICT)
  main.unnoticedCopy = null
  await run.workUnderFaults(5, watch.timelines)
}

async function checkPoint(run: Run, objects, { id: pointId, timeMs }) {
  const settings = { ...SETTINGS, 'backup.enable': 'false' }
  using restored = createStage({ seed: run.seed + 2e9, nodes: 1, objects, settings, keepsLines: false })
  const bucket = await restored.run(restored.bucketOn(1))
  const plan = await restored.run(bucket.plan({ pointId }, { directory: DATA, nodeId: 1 }))
  await restored.run(plan.execute(() => {}))
  await restored.simulation.start()

  const { timeline, sentMs } = run.watch.origins.get(
    backupKeys.manifest(plan.point.backupId, plan.point.manifestId),
  )
  for (const topic of new Set(timeline.records.map((record) => record.topic))) {
    const exists = plan.topics.some((saved) => saved.topic === topic)
    const found = exists ? await restored.run(readFrom(restored.client, topic), 30_000) : new Map()
    const asOfMs = plan.stalePartitions.find((stale) => stale.topic === topic)?.asOfMs ?? timeMs
    timeline.checkRestored(topic, found, asOfMs - CLOCK_SLACK_MS, sentMs)
  }
  run.restoreCount++
}

/** A verification costs much less than a restore, so it chooses the point that is most worth restoring. */
async function findSuspect(objects, points) {
  using stage = createStage({ nodes: 1, objects, keepsLines: false })
  const bucket = await stage.run(stage.bucketOn(1))
  for (const point of points) {
    const [{ status }] = await stage.run(Promise.allSettled([bucket.verify({ pointId: point.id }, () => {})]))
    if (status === 'rejected') return point
  }
  return null
}

/** Restores the newest good point and another one. */
async function checkPoints(run: Run, timeline) {
  const { stage } = timeline
  const created = await stage
    .run(createRestorePoint(timeline.cluster, () => {}))
    .catch(async () =>
      assert.fail(`progress: ${timeline.name} writes no point: ${await run.warningsOf(timeline)}`),
    )
  // A point may expire while the response is on its way.
  const before = new Map(stage.store.objects)
  const { points } = await stage.run(listRestorePoints(timeline.cluster))
  const good = points.filter(({ isDamaged, timeMs }) => !isDamaged && timeMs <= created.timeMs)
  if (good.length === 0) return

  const suspect = await findSuspect(before, good)
  for (const point of new Set([good.at(-1), suspect ?? timeline.pick(good)]))
    await checkPoint(run, before, point).catch((error) =>
      assert.fail(
        `good point: ${point.id} of backup ${point.backupId}, listed by ${timeline.name}: ${error.message}`,
      ),
    )
}

async function checkServed(run: Run, timeline) {
  const { watch } = run
  const hasTwoHistories = ['recovery', 'rollback', 'copy'].includes(run.scenario)
  for (const topic of timeline.topics.keys()) {
    // Where two histories have uploaded the same offsets, only the manifest says which segments are whose.
    const isAmbiguous = hasTwoHistories && watch.hasLostManifest(timeline, topic)
    if (isAmbiguous && UNREADABLE.test(await run.warningsOf(timeline))) continue

    const isLost = ({ value }) => watch.lostValues.has(value) && !watch.isInSegment(value)
    // An adopted upload may be lost too.
    const hasLostUpload = timeline.records.some((one) => one.topic === topic && one.isStranded && isLost(one))
    if (hasLostUpload && UNREADABLE.test(await run.warningsOf(timeline))) continue
    const lost = timeline.servedIn(topic).filter(isLost)
    if (lost.length === 0) await timeline.checkServed(topic)
    else if (
      lost.some(({ value }) => !valuesOnDisk(timeline.stage.simulation.node(1), topic).includes(value))
    )
      await run.untilWarned(timeline, UNREADABLE)
  }
}

/** Throws at the first violated invariant, after passing the logs to `print`. Returns how much it has checked. */
export async function bucketSoak(seed: number, print = null) {
  const run = new Run(seed, print !== null)
  const { watch } = run
  try {
    await run.simulation.start()
    for (const isTiered of [true, false]) await run.main.createTopic(isTiered)
    await run.work(3 + run.random.below(4))
    await SCENARIOS[run.scenario](run)

    const isSettled = !run.losesObjects && ['crashes', 'fullBucket'].includes(run.scenario)
    if (!isSettled) await run.pass(SETTLE_MS)
    if (run.hasBackups) await checkPoints(run, run.main.pick(watch.timelines))
    for (const timeline of watch.timelines) await checkServed(run, timeline)
    watch.check()
    return { records: run.main.records.length, deletions: watch.deletionCount, restores: run.restoreCount }
  } catch (error) {
    for (const { simulation } of run.stages) print?.(simulation.transcript.lines.join('\n'))
    watch.check()
    throw error
  } finally {
    for (const stage of run.stages) stage[Symbol.dispose]()
  }
}
