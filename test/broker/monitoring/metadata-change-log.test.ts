import { expect, it } from 'vitest'
import { burstLimitedLog } from '../../../src/broker/monitoring/burst-limited-log.ts'
import { MetadataChangeLog } from '../../../src/broker/monitoring/metadata-change-log.ts'
import { configResourceKey, emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { OrderedMap } from '../../../src/coordination/ordered-map.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'

function recording() {
  const lines: string[] = []
  const timers: (() => void)[] = []
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, schedule: (_, callback) => timers.push(callback) }
  return { lines, timers, clock, log: { ...silentLog, info: (line: string) => lines.push(line) } }
}

function linesAfterSetting(type: number, resourceName: string, name: string, value: string): string[] {
  const { lines, clock, log } = recording()
  const resource = { type, name: resourceName }
  const values = OrderedMap.empty().with(name, value)
  const after = {
    ...emptyImage,
    configs: emptyImage.configs.with(configResourceKey(resource), { resource, values }),
  }
  const delta = {
    brokersChanged: [],
    topicsCreated: [],
    topicsDeleted: [],
    partitionsChanged: [],
    configsChanged: [resource],
  }
  new MetadataChangeLog(clock, log).onCommitted(emptyImage, after, delta)
  return lines
}

it.each(['listener.name.ssl.ssl.key.password', 'listener.name.a.plain.sasl.jaas.config', 'plugin.token'])(
  'hides the value of %s',
  (name) => {
    expect(linesAfterSetting(4, '1', name, 'hunter2')).toEqual([
      `Changed config "${name}" of broker "1" from the default to a hidden value`,
    ])
  },
)

it('escapes the control characters in a name', () => {
  expect(linesAfterSetting(32, 'a\n\x9bb', 'consumer.session.timeout.ms', '1')[0]).toContain(
    'group "a\\n\\u009bb"',
  )
})

it('bounds a burst, counts the rest, and logs again in the next window', () => {
  const { lines, timers, clock, log } = recording()
  const limited = burstLimitedLog(clock, log, 'changes')
  for (let index = 0; index < limits.changeLogLinesPerWindowMax + 50; index++) limited.info('changed')
  expect(lines).toHaveLength(limits.changeLogLinesPerWindowMax)
  clock.nowMs += limits.changeLogWindowMs
  for (const fire of timers) fire()
  limited.info('later')
  expect(lines.slice(limits.changeLogLinesPerWindowMax)).toEqual([
    expect.stringMatching(/^Omitted 50 more changes/),
    'later',
  ])
})

it('warns once for all the partitions that one broker takes offline', () => {
  const { lines, clock, log } = recording()
  const partitionsChanged = [
    ['a', 1],
    ['a', 1],
    ['b', 1],
    ['c', 2],
    ['d', -1],
  ].map(([topicName, leader], partition) => {
    const before = { leader, replicas: [leader], isr: [leader] }
    return { topicName, partition, before, after: { ...before, leader: -1 } }
  })
  const delta = {
    brokersChanged: [],
    topicsCreated: [],
    topicsDeleted: [],
    configsChanged: [],
    partitionsChanged,
  }
  new MetadataChangeLog(clock, { ...log, warn: log.info }).onCommitted(emptyImage, emptyImage, delta)
  expect(lines).toEqual([
    expect.stringMatching(/^Partition a-0 is offline: broker 1 .* 3 partitions of a, b$/),
    expect.stringMatching(/^Partition c-3 is offline: broker 2 .* is active$/),
  ])
})
