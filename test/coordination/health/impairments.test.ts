import { expect, it } from 'vitest'
import {
  fullReplicaRefusal,
  hasImpairment,
  hasReplicaImpairment,
  impairmentRecords,
  impairmentsOf,
  isLinkBroken,
  isWhollyImpaired,
  NO_IMPAIRMENTS,
} from '../../../src/coordination/health/impairments.ts'
import { impaired, impairment, threeBrokers } from './support.ts'

it('parses the metadata once, because every Produce request reads the result', () => {
  const image = impaired(threeBrokers(), { 1: 'disk-full' })
  expect(impairmentsOf({ ...image })).toBe(impairmentsOf(image))
  expect(impairmentsOf(threeBrokers())).toBe(NO_IMPAIRMENTS)
})

it('writes only what has changed', () => {
  const image = impaired(threeBrokers(), { 1: 'disk-full', 2: 'disk-slow' })
  const wanted = new Map([
    [1, [impairment('disk-full')]],
    [3, [impairment('log-corrupt')]],
  ])
  const changes = impairmentRecords(image, wanted).map(({ value }) => [
    value.resourceName,
    value.name,
    value.value === null ? 'cleared' : 'set',
  ])
  expect(changes).toEqual([
    ['2', 'disk-slow', 'cleared'],
    ['3', 'log-corrupt', 'set'],
  ])
})

it.each([
  [impairment('disk-full'), { stopsSome: true, stopsAll: true }],
  [impairment('disk-full', ['first']), { stopsSome: true, stopsAll: false }],
  [impairment('disk-slow'), { stopsSome: false, stopsAll: false }],
])('knows which replicas %j stops', (one, expected) => {
  const impairments = new Map([[1, [one]]])
  const effectOn = (id: number) => ({
    stopsSome: hasReplicaImpairment(impairments, id),
    stopsAll: isWhollyImpaired(impairments, id),
  })
  expect(effectOn(1)).toEqual(expected)
  expect(effectOn(2)).toEqual({ stopsSome: false, stopsAll: false })
  expect(isWhollyImpaired(impairments, 1, one.cause)).toBe(false)
  expect([one.cause, 'disk-failed'].map((cause) => hasImpairment(impairments, 1, cause))).toEqual([
    true,
    false,
  ])
})

it.each([1, 2])('finds a broken link in its direction only, if broker %i is demoted for it', (demoted) => {
  const impairments = new Map([
    [demoted, [{ ...impairment('broker-unreachable'), links: [{ from: 1, to: 2 }] }]],
  ])
  const pairs = ['1>2', '2>1', '1>3', '3>2']
  expect(pairs.filter((pair) => isLinkBroken(impairments, Number(pair[0]), Number(pair[2])))).toEqual(['1>2'])
})

it.each([
  [impairment('disk-full'), [1, 2], 'The disk of broker 2 is full, and too few other replicas are in sync'],
  [impairment('disk-full'), [1, 3], null],
  [impairment('disk-full', ['other']), [1, 2], null],
  [impairment('disk-stalled'), [1, 2], null],
])('refuses producers only for a full replica in the ISR: %j, %j', (one, isr, refusal) => {
  const partition = { replicas: [1, 2, 3], directories: ['a', 'b', 'c'], isr }
  expect(fullReplicaRefusal(new Map([[2, [one]]]), partition)).toBe(refusal)
})
