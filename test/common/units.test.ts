/** Sizes and durations in configs. */
import { expect, it } from 'vitest'
import { resolveUnit, unitProblem } from '../../src/common/config/units.ts'

it.each([
  ['retention.ms', '1w1d', '691200000'],
  ['log.retention.hours', '7d', '168'],
  ['offsets.retention.minutes', '1.5h', '90'],
  ['quota.window.size.seconds', '2m', '120'],
  ['retention.bytes', '1G', '1000000000'],
  ['retention.bytes', '2 Ti', String(2 ** 41)],
  ['backup.throttle.bytes.per.second', '50MB/s', '50000000'],
  ['leader.replication.throttled.rate', '1KiB', '1024'],
  ['log.cleaner.dedupe.buffer.size', '3B', '3'],
  ['retention.ms', '9223372036854775807', '9223372036854775807'],
  ['retention.bytes', '-1', '-1'],
  ['broker.rack', '1d', '1d'],
  ['group.max.size', '1k', '1k'],
])('reads %s=%s', (name, text, value) => {
  expect([resolveUnit(name, text), unitProblem(name, text)]).toEqual([value, null])
})

it.each([
  ['log.retention.hours', '20m', 'not a whole number of hours'],
  ['retention.ms', '1M', 'ms, s, m, h, d and w'],
  ['retention.ms', '7 days', 'ms, s, m, h, d and w'],
  ['retention.bytes', '30m', 'KiB, MiB'],
  ['retention.bytes', '1,5GB', 'KiB, MiB'],
])('refuses %s=%s', (name, text, problem) => {
  expect([resolveUnit(name, text), unitProblem(name, text)]).toEqual([text, expect.stringContaining(problem)])
})
