import { expect, it } from 'vitest'
import { brokersToDemote } from '../../../src/coordination/health/broken-links.ts'
import type { BrokerReport } from '../../../src/coordination/health/broker-report.ts'
import { Diagnosis } from '../../../src/coordination/health/diagnosis.ts'
import { handOverRecords } from '../../../src/coordination/health/hand-over.ts'
import { impairmentsOf } from '../../../src/coordination/health/impairments.ts'
import { healthLimits } from '../../../src/coordination/health/limits.ts'
import { applied, node } from '../metadata/support.ts'
import { impairment, threeBrokers } from './support.ts'

const WELL: BrokerReport = {
  problems: [],
  diskStalledMs: 0,
  diskDelayMs: 0,
  unreachableBrokers: [],
  quorumCallers: [],
}
const stalled = (ms: number) => ({
  problems: [impairment('disk-stalled')],
  diskStalledMs: ms,
  diskDelayMs: ms,
})

/** A controller whose decisions commit at once. A report of null is a broker that sends no heartbeat. */
function controller() {
  const diagnosis = new Diagnosis(() => 5_000)
  let image = threeBrokers()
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
  return run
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

it.each([
  ['the leader of a single link', ['1>2'], [], [2]],
  ['a follower that reaches no leader', ['1>2', '1>3'], [], [1]],
  ['a leader that no follower reaches', ['2>1', '3>1'], [], [1]],
  ['one end of a link that fails both ways', ['1>2', '2>1'], [], [2]],
  ['the end that is already relieved', ['1>2', '2>1'], [1], [1]],
  ['the common end of two links, although another is relieved', ['1>3', '2>3'], [1], [3]],
  ['a broker that has no work in any case', ['9>1'], [1], [9]],
  ['one end of each unrelated link', ['1>2', '3>4'], [], [4, 2]],
])('relieves %s', (_name, texts, relieved, expected) => {
  const links = texts.map((text) => ({ from: Number(text[0]), to: Number(text[2]) }))
  const demotions = { isIdle: (id) => id === 9, isDemoted: (id) => relieved.includes(id) }
  expect([...brokersToDemote(links, demotions).keys()]).toEqual(expected)
})
