import { describe, expect, it } from 'vitest'
import { type BrokerReport, IDLE_DISK } from '../../../src/coordination/health/broker-report.ts'
import { Diagnosis } from '../../../src/coordination/health/diagnosis.ts'
import { handOverRecords } from '../../../src/coordination/health/hand-over.ts'
import { impairmentsOf } from '../../../src/coordination/health/impairments.ts'
import { healthLimits } from '../../../src/coordination/health/limits.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { applied, node } from '../metadata/support.ts'
import { impaired, impairment, threeBrokers, withBroker } from './support.ts'

const WELL: BrokerReport = {
  problems: [],
  diskStalledMs: 0,
  diskDelayMs: 0,
  unreachableBrokers: [],
  quorumCallers: [],
}
const fencing = (image: MetadataImage, ...ids: number[]): MetadataImage =>
  ids.reduce((next, id) => withBroker(next, id, { fenced: true }), image)
const stalled = (ms: number) => ({
  problems: [impairment('disk-stalled')],
  diskStalledMs: ms,
  diskDelayMs: ms,
})

/** A controller whose decisions commit at once. A report of null is a broker that sends no heartbeat. */
function controller(initial = threeBrokers()) {
  const diagnosis = new Diagnosis(() => 5_000)
  let image = initial
  const run = (
    ms: number,
    reports: Record<number, Partial<BrokerReport> | null> = {},
    behind: number[] = [],
  ) => {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += healthLimits.checkIntervalMs) {
      for (const id of [1, 2, 3])
        if (reports[id] !== null) diagnosis.onReport(id, BigInt(id), { ...WELL, ...reports[id] })
      const wanted = diagnosis.check(image, {
        highWatermark: 10,
        syncedOffsetOf: (id) => (behind.includes(id) ? 9 : 10),
      })
      image = applied(image, handOverRecords(image, wanted, node))
    }
    return Object.fromEntries(
      [...impairmentsOf(image)].map(([id, all]) => [id, all.map(({ cause }) => cause).join()]),
    )
  }
  run(1_000)
  return Object.assign(run, { diagnosis, image: () => image })
}

it('records a full disk once it has lasted, and clears it at once', () => {
  const run = controller()
  const full = { 1: { problems: [impairment('disk-full')] } }
  expect(run(500, full)).toEqual({})
  expect(run(250)).toEqual({})
  expect(run(750, full)).toEqual({ 1: 'disk-full' })
  expect(run(250)).toEqual({})
})

it.each([
  [0, 0, 'disk-stalled'],
  [1_500, 1_500, 'disk-stalled'],
  [1_750, 1_750, 'disk-slow'],
  [6_000, 0, 'disk-stalled'],
])('a stall of 6 s beside delays of %i and %i ms is %s', (second, third, cause) => {
  const reports = { 1: stalled(6_000), 2: { diskDelayMs: second }, 3: { diskDelayMs: third } }
  expect(controller()(1_000, reports)).toEqual({ 1: cause })
})

it('holds a stall after it has ended, and twice as long after a relapse', () => {
  const run = controller()
  for (const holdMs of [10_000, 20_000, 40_000]) {
    run(1_000, { 1: stalled(6_000) })
    expect(run(holdMs - 250)).toEqual({ 1: 'disk-stalled' })
    expect(run(250)).toEqual({})
  }
  run(healthLimits.hold.relapseMs)
  run(1_000, { 1: stalled(6_000) })
  expect(run(10_000)).toEqual({})
})

it('finds a metadata log that stands still, until it has caught up', () => {
  const run = controller()
  expect(run(5_000, {}, [2])).toEqual({})
  expect(run(750, {}, [2])).toEqual({ 2: 'metadata-stalled' })
  expect(run(1_000)).toEqual({})
})

it('gives the metadata log more time while the other disks are slow', () => {
  const slow = { 1: { diskDelayMs: 3_000 }, 3: { diskDelayMs: 3_000 } }
  const run = controller()
  expect(run(12_000, slow, [2])).toEqual({})
  expect(run(750, slow, [2])).toEqual({ 2: 'metadata-stalled' })
})

it('fences a broker with a stalled disk soon, and for longer each time that it stalls again at once', () => {
  const run = controller()
  const [fenced, unfenced] = [{ 1: 'disk-stalled,metadata-stalled' }, { 1: 'disk-stalled' }]
  for (const holdMs of [1_000, 2_000, 4_000]) {
    expect(run(2_000, { 1: stalled(6_000) }, [1])).toEqual(fenced)
    expect(run(holdMs - 250)).toEqual(fenced)
    expect(run(250)).toEqual(unfenced)
  }
})

it('leaves a silent broker to the session timeout, and gives it time when it returns', () => {
  const run = controller()
  run(4_000, { 1: null })
  expect(run(20_000, { 1: null, 2: { unreachableBrokers: [1] } }, [1])).toEqual({})
  expect(run(4_000, {}, [1])).toEqual({})
})

it('blames a leader that its follower has not reached for a while', () => {
  const run = controller()
  const broken = { 2: { unreachableBrokers: [1] } }
  expect(run(2_000, broken)).toEqual({})
  expect(run(250, broken)).toEqual({ 1: 'broker-unreachable' })
})

it('holds a demotion after its link has healed, but names the link no longer', () => {
  const run = controller()
  const linksOfFirst = () => impairmentsOf(run.image()).get(1)[0].links
  run(2_250, { 2: { unreachableBrokers: [1] } })
  expect(linksOfFirst()).toEqual([{ from: 2, to: 1 }])
  expect(run(9_750)).toEqual({ 1: 'broker-unreachable' })
  expect(linksOfFirst()).toBeUndefined()
  expect(run(250)).toEqual({})
})

it('ignores the links of a fenced broker', () => {
  const run = controller(fencing(threeBrokers(), 2))
  expect(run(5_000, { 1: { unreachableBrokers: [2] }, 2: { unreachableBrokers: [3] } })).toEqual({})
})

it('blames the end of a link that has no work in any case', () => {
  const reports = { 2: { problems: [impairment('disk-failed')], unreachableBrokers: [1] } }
  expect(controller()(5_000, reports)).toEqual({ 2: 'disk-failed,broker-unreachable' })
})

describe('a demotion that a second broken link refutes', () => {
  const one = { 2: { unreachableBrokers: [1] } }
  const two = { 2: { unreachableBrokers: [1, 3] } }
  const [first, second] = [{ 1: 'broker-unreachable' }, { 2: 'broker-unreachable' }]

  function refuted() {
    const run = controller()
    expect(run(2_250, one)).toEqual(first)
    expect(run(2_250, two)).toEqual({ ...first, ...second })
    expect(run(250, two)).toEqual(second)
    return run
  }

  it('is held if that happens again soon, so that the roles do not move in a circle', () => {
    const run = refuted()
    expect(run(10_000)).toEqual({})
    run(2_250, one)
    expect(run(5_000, two)).toEqual({ ...first, ...second })
  })

  it('ends at once if that happens again much later', () => {
    const run = refuted()
    run(healthLimits.hold.relapseMs)
    run(2_250, one)
    expect(run(2_500, two)).toEqual(second)
  })
})

it('decides nothing before it has the reports of all brokers, and keeps what its predecessor recorded', () => {
  const diagnosis = new Diagnosis(() => 5_000)
  const image = impaired(threeBrokers(), { 1: 'disk-full', 2: 'disk-full' })
  diagnosis.onReport(1, 1n, WELL)
  const check = () => [...diagnosis.check(image, { highWatermark: 0, syncedOffsetOf: () => 0 }).keys()]
  expect([check(), check(), check()]).toEqual([[1, 2], [1, 2], [2]])
})

it("ignores the reports of a broker's other incarnations", () => {
  const run = controller()
  const full = { ...WELL, problems: [impairment('disk-full')] }
  run.diagnosis.onReport(1, 0n, full)
  run.diagnosis.onReport(2, 9n, full)
  expect(run(2_000, { 1: null, 2: null })).toEqual({})
  expect(run(1_000, { 1: full, 2: full })).toEqual({ 1: 'disk-full' })
})

it('compares a stall only with brokers that are busy and still report', () => {
  const slow = { diskDelayMs: 3_000 }
  const idle = { 1: stalled(6_000), 2: { diskDelayMs: IDLE_DISK }, 3: slow }
  expect(controller()(1_000, idle)).toEqual({ 1: 'disk-slow' })

  const run = controller()
  run(250, { 2: slow, 3: slow })
  expect(run(4_000, { 1: stalled(6_000), 2: null, 3: null })).toEqual({ 1: 'disk-stalled,disk-slow' })
})

it('does not fence the only active broker for a stalled metadata log', () => {
  expect(controller(fencing(threeBrokers(), 2, 3))(20_000, {}, [1])).toEqual({})
})

it.each([
  ['a broker is demoted and another is fenced', { 3: 'broker-unreachable' }, [2], 1],
  ['two brokers are demoted', { 2: 'disk-full', 3: 'broker-unreachable' }, [], 1],
  ['two brokers are usable', { 3: 'broker-unreachable' }, [], null],
  ['two brokers are fenced, as at a start, but none is demoted', {}, [2, 3], null],
])('controller 3 looks for a successor if %s', (_, causes, fenced, successor) => {
  const run = controller()
  run(250, { 1: { quorumCallers: [2, 3] } })
  const image = fencing(impaired(threeBrokers(), causes), ...fenced)
  expect(run.diagnosis.betterController(image, { id: 3, callers: [1] }, [1, 2, 3])).toBe(successor)
})
