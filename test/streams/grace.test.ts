/** How long windows and joins wait for late records, unless the user says so. */
import { expect, it } from 'vitest'
import { windows } from '../../src/streams/index.ts'
import { a, b, byWindow, counted, driverOf, pair } from './driver.ts'
import { topologyOf } from './support.ts'

const DAY_MS = 86_400_000
const KINDS = ['tumbling', 'hopping', 'sliding', 'session']
const windowsOf = (kind: string, options = {}) =>
  windows[kind]({ sizeMs: 10, advanceMs: 10, gapMs: 10, ...options })

it.each(KINDS)('takes late records into %s windows for a day', (kind) => {
  const { pipe } = driverOf((builder) => byWindow(counted(builder, windowsOf(kind))))
  const [, , inTime, , late] = pipe(
    'a k x 101',
    `a j x ${DAY_MS}`,
    'a k x 102',
    `a j x ${DAY_MS + 200}`,
    'a k x 103',
  )
  expect({ inTime, late }).toEqual({ inTime: expect.stringContaining('=2@102'), late: '' })
})

it('gives a window of a day a grace period too, unless its retention leaves no room', () => {
  const graceOf = (retentionMs?: number) => windows.tumbling({ sizeMs: DAY_MS, retentionMs }).graceMs
  expect([undefined, 7 * DAY_MS, DAY_MS + 5].map(graceOf)).toEqual([DAY_MS, DAY_MS, 5])
})

it('joins a record that is hours late', () => {
  const { pipe } = driverOf((builder) => builder.stream(a).join(builder.stream(b), pair, { withinMs: 5 }))
  expect(pipe('a k x 100', `a j x ${DAY_MS}`, 'b k y 101').at(-1)).toBe('k=xy@101')
})

it.each([
  ['suppress', (builder) => counted(builder, windowsOf('tumbling')).suppress({ until: 'window-closes' })],
  ['leftJoin', (builder) => builder.stream(a).leftJoin(builder.stream(b), pair, { withinMs: 5 })],
  ['outerJoin', (builder) => builder.stream(a).outerJoin(builder.stream(b), pair, { withinMs: 5 })],
])('refuses the final results of %s without a grace period', (name, build) => {
  expect(() => topologyOf(build)).toThrow(new RegExp(`^${name}.* needs a grace period.* graceMs: 60_000`))
})

it.each(KINDS)('reopens no %s window when the grace period gets longer', (kind) => {
  const run = (graceMs: number, continues?) =>
    driverOf((builder) => byWindow(counted(builder, windowsOf(kind, { graceMs }))), { continues })
  const first = run(0)
  first.pipe('a k x 101', 'a k x 102', 'a k x 600001')

  const { pipe } = run(DAY_MS, first.driver)
  const [closed, , open] = pipe('a k x 103', 'a j x 900000', 'a k x 600002')
  expect({ closed, open }).toEqual({ closed: '', open: expect.stringContaining('=2@600002') })
})
