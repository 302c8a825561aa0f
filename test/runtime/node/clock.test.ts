/** Real timers never fire early or after cancellation. */
import { expect, test } from 'vitest'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { tryExecuteSync } from '../../support/processes.ts'

test('never fires early, although Node.js timers may', async () => {
  const clock = createNodeClock({ keepsAlive: true })
  const early: number[] = []
  for (let round = 0; round < 40; round++) {
    await new Promise<void>((resolve) => {
      const delayMs = 3 + round / 40
      const beganMs = clock.monotonicMs()
      clock.schedule(delayMs, () => {
        const tookMs = clock.monotonicMs() - beganMs
        if (tookMs < delayMs) early.push(tookMs - delayMs)
        resolve()
      })
    })
  }
  expect(early).toEqual([])
})

test('does not fire a cancelled timer', async () => {
  const clock = createNodeClock({ keepsAlive: true })
  let fired = false
  clock.schedule(1, () => (fired = true)).cancel()
  await new Promise<void>((resolve) => clock.schedule(5, resolve))
  expect(fired).toBe(false)
})

test('fires an earlier timer before a later one that was scheduled first', async () => {
  const clock = createNodeClock({ keepsAlive: true })
  const ran: string[] = []
  await new Promise<void>((resolve) => {
    clock.schedule(30, () => {
      ran.push('late')
      resolve()
    })
    clock.schedule(3, () => {
      ran.push('early')
      clock.schedule(1, () => ran.push('asked for by the early one'))
    })
    clock.schedule(1, () => {}).cancel()
  })
  expect(ran).toEqual(['early', 'asked for by the early one', 'late'])
})

test('keeps the process alive only while a timer is pending', () => {
  const url = new URL('../../../src/runtime/node/timers/clock.ts', import.meta.url).href
  const prelude = `import { createNodeClock } from '${url}'; const clock = createNodeClock({ keepsAlive: true });`
  const run = (code: string) =>
    tryExecuteSync([process.execPath, '--input-type=module', '-e', prelude + code], { timeout: 20_000 })
  expect(run('clock.schedule(60_000, () => {}).cancel()').code).toBe(0)
  expect(run("clock.schedule(5, () => console.log('ran'))").stdout).toBe('ran\n')
})

test('never passes a negative delay to Node.js', async () => {
  const clock = createNodeClock({ keepsAlive: true })
  const warnings: string[] = []
  const listen = (warning: Error): void => void warnings.push(warning.name)
  process.on('warning', listen)
  await new Promise<void>((resolve) => {
    clock.schedule(1, () => {
      // Becomes due within this turn.
      clock.schedule(1, resolve)
      const untilMs = clock.monotonicMs() + 4
      while (clock.monotonicMs() < untilMs) {}
    })
  })
  await new Promise<void>((resolve) => clock.schedule(1, resolve))
  process.off('warning', listen)
  expect(warnings).toEqual([])
})
