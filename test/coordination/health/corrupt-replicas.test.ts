import { expect, it } from 'vitest'
import {
  corruptionImpairment,
  corruptionsOf,
  lastRepairSources,
} from '../../../src/coordination/health/corrupt-replicas.ts'
import { impairmentRecords, impairmentsOf } from '../../../src/coordination/health/impairments.ts'
import { impaired, threeBrokers } from './support.ts'

function range(fromOffset, state = 'repairing', topic = 't') {
  return { topic, partition: 0, fromOffset, toOffset: fromOffset + 1, state, isUnusable: false }
}

it.each([
  [[range(5)], []],
  [[range(5), range(6)], []],
  [[range(5), range(5, 'waiting')], [3]],
  [[range(5, 'no-copy'), range(5, 'no-copy')], []],
])('with %j on the first brokers, the repair depends on %j', (ranges, expected) => {
  const image = impaired(
    threeBrokers(),
    Object.fromEntries(ranges.map((one, index) => [index + 1, corruptionImpairment([one])[0]])),
  )
  const corruptions = corruptionsOf(image, impairmentsOf(image))
  expect(corruptions).toMatchObject(ranges)
  expect([...lastRepairSources(image, corruptions)]).toEqual(expected)
})

it('fits any number of ranges into a config value, with those that need the operator first', () => {
  const many = Array.from({ length: 5_000 }, (_, index) =>
    range(2 ** 52 + index, 'repairing', 't'.repeat(249)),
  )
  const impairments = corruptionImpairment([...many, range(1, 'no-copy')])
  expect(impairments[0].message).toBe('its logs have 5001 corrupt ranges')
  expect(impairments[0].corruptions[0].state).toBe('no-copy')
  const [record] = impairmentRecords(threeBrokers(), new Map([[1, impairments]]))
  expect(record.value.value.length).toBeLessThan(2 ** 15)
})
