import { expect, it } from 'vitest'
import { FloodWarnings } from '../../src/runtime/flood-warnings.ts'
import { limits } from '../../src/runtime/limits.ts'
import { type LogFields, silentLog } from '../../src/runtime/log.ts'
import { TestClock } from '../storage/support/world.ts'

it('logs a few warnings per second and reports how many it suppressed', () => {
  const clock = new TestClock()
  const told: LogFields[] = []
  const warn = (_: string, fields: LogFields = {}): number => told.push(fields)
  const log = new FloodWarnings(clock, { ...silentLog, warn }, 'request refused')
  for (let frame = 0; frame < 1_000; frame++) log.tell({ peer: '10.0.0.1', reason: `frame ${frame}` })
  expect(told.map(({ reason }) => reason)).toEqual(
    Array.from({ length: limits.floodWarningsPerSecondMax }, (_, line) => `frame ${line}`),
  )
  clock.advance(1_000)
  log.tell({ peer: '10.0.0.2', reason: 'later' })
  log.tell({ peer: '10.0.0.2', reason: 'later still' })
  expect(told.slice(-2)).toEqual([
    { peer: '10.0.0.2', reason: 'later', untoldBefore: 1_000 - limits.floodWarningsPerSecondMax },
    { peer: '10.0.0.2', reason: 'later still' },
  ])
})
