/** How long a restore waits for the object store, and what it tells the operator meanwhile. */
import { expect, it } from 'vitest'
import { withRetries } from '../../../../../src/broker/backup/restore/store-retries.ts'
import { withBlame } from '../../../../../src/common/failures.ts'
import { pause } from '../../../../../src/runtime/scheduling/waiting.ts'
import { manualClock, watch } from '../../../../support/manual-clock.ts'

async function runForAMinute(work) {
  const clock = manualClock()
  const notices = []
  const attemptsMs = []
  const fail = async (blame = 'transient') => {
    attemptsMs.push(clock.monotonicMs())
    throw withBlame(new Error('Down.'), blame)
  }
  const options = { storeTimeoutMs: 20_000, onNotice: (text) => notices.push(text) }
  const outcome = watch(withRetries(clock, options, (retry) => work(retry, fail, (ms) => pause(clock, ms))))
  await clock.advance(60_000)
  expect(clock.timerCount).toBe(0)
  return { message: outcome.value?.message, notices, attemptsMs }
}

it('backs off, makes a last attempt at the timeout, and gives notice at most every 15 s', async () => {
  expect(await runForAMinute((retry, fail) => retry(fail))).toEqual({
    attemptsMs: [0, 250, 750, 1_750, 3_750, 7_750, 12_750, 17_750, 20_000],
    notices: ['Down. Retrying for up to 20 s.', 'Down. Retrying for up to 3 s.'],
    message: expect.stringContaining('Down. Gave up after 20 s'),
  })
})

it('does not retry a fault of the set-up', async () => {
  expect(await runForAMinute((retry, fail) => retry(() => fail('setup')))).toEqual({
    attemptsMs: [0],
    notices: [],
    message: 'Down.',
  })
})

it('reports a slow request only when no other has completed for 15 s', async () => {
  const { notices } = await runForAMinute((retry, _, sleep) =>
    Promise.all([50_000, 20_000].map((ms) => retry(() => sleep(ms)))),
  )
  expect(notices.map((text) => /\d+ s/.exec(text)[0])).toEqual(['15 s', '25 s'])
})

it('neither retries nor reports a read-ahead that fails after the restore has ended', async () => {
  expect(
    await runForAMinute(async (retry, fail, sleep) => watch(retry(() => sleep(10).then(() => fail())))),
  ).toEqual({ attemptsMs: [10], notices: [] })
})
