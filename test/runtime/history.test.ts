/** The bounds of the history behind `sluice explain`. */
import { expect, it } from 'vitest'
import { EventHistory } from '../../src/runtime/history/event-history.ts'
import { RecentValues } from '../../src/runtime/history/recent-values.ts'

it('keeps 100 events of a subject, and drops the quietest subject beyond 10,000 events', () => {
  const history = new EventHistory()
  history.add('quiet', 'only')
  for (let event = 0; event < 20_000; event++) history.add('busy', event)
  expect([history.of('quiet'), history.of('busy').length, history.of('busy')[0]]).toEqual([
    ['only'],
    100,
    19_900,
  ])
  for (let subject = 0; subject < 9_900; subject++) history.add(`s${subject}`, 0)
  expect([history.of('quiet'), history.of('busy').length]).toEqual([[], 100])
})

it('returns the value at the start of the window', () => {
  const values = new RecentValues()
  for (let second = 0; second < 200; second++) values.beforeChange(second * 1_000, second)
  expect(values.atWindowStart(205_000)).toBe(140)
  expect(values.atWindowStart(259_000)).toBe(190)
  expect(values.atWindowStart(260_000)).toBeUndefined()
})
