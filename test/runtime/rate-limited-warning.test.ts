import { expect, it } from 'vitest'
import { limits } from '../../src/runtime/limits.ts'
import { type LogFields, silentLog } from '../../src/runtime/log.ts'
import { RateLimitedWarning } from '../../src/runtime/rate-limited-warning.ts'
import { TestClock } from '../storage/support/world.ts'

it('logs a few warnings per second and reports how many it suppressed', () => {
  const clock = new TestClock()
  const told: LogFields[] = []
  const warn = (_: string, fields: LogFields = {}): number => told.push(fields)
  const log = new RateLimitedWarning(clock, { ...silentLog, warn }, 'request refused')
  for (let frame = 0; frame < 1_000; frame++) log.warn({ peer: '10.0.0.1', reason: `frame ${frame}` })
  expect(told.map(({ reason }) => reason)).toEqual(
    Array.from({ length: limits.warningsPerSecondMax }, (_, line) => `frame ${line}`),
  )
  clock.advance(1_000)
  log.warn({ peer: '10.0.0.2', reason: 'later' })
  log.warn({ peer: '10.0.0.2', reason: 'later still' })
  expect(told.slice(-2)).toEqual([
    { peer: '10.0.0.2', reason: 'later', untoldBefore: 1_000 - limits.warningsPerSecondMax },
    { peer: '10.0.0.2', reason: 'later still' },
  ])
})
