/** Back-off, errors, resources, option names and waiting. */
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { assert } from '../../src/common/assert.ts'
import { backoffMs, withJitter } from '../../src/common/backoff.ts'
import { bestEffort, messageOf, reportedElsewhere, stackOf, toError } from '../../src/common/errors.ts'
import { closestName, intendedOption, optionChecker, rule } from '../../src/common/options.ts'
import { closeQuietly, Resources } from '../../src/common/resources.ts'
import { pause, repeat, timeoutSignal } from '../../src/runtime/scheduling/waiting.ts'
import { manualClock, watch } from '../support/manual-clock.ts'

it('doubles a back-off up to its maximum, however often it has failed', () => {
  const delays = [0, 1, 2, 3, 5_000].map((retries) => backoffMs({ initialMs: 50, maxMs: 300 }, retries))
  expect(delays).toEqual([50, 100, 200, 300, 300])
  expect(backoffMs({ initialMs: 0, maxMs: 300 }, 5_000)).toBe(0)
})

it('jitters between half a delay and all of it', () => {
  expect([withJitter(101, { below: () => 0 }), withJitter(101, { below: (limit) => limit - 1 })]).toEqual([
    51, 101,
  ])
})

it('names a violated invariant', () => {
  expect(() => assert(false, 'offsets grow')).toThrow('Invariant violated: offsets grow')
})

it('finds a message in anything that was thrown', async () => {
  const thrown = [new Error('a'), runInNewContext('new Error("b")'), 'c', null, Object.create(null)]
  expect(thrown.map(messageOf)).toEqual(['a', 'b', 'c', 'null', 'an unknown error'])
  expect(toError(thrown[0])).toBe(thrown[0])
  expect(toError('c')).toMatchObject({ message: 'c', cause: 'c' })
  expect([stackOf(thrown[0]), stackOf('c')]).toEqual([thrown[0].stack, 'c'])
  expect(await Promise.all([reportedElsewhere(Promise.reject(1)), bestEffort(Promise.resolve(1))])).toEqual([
    undefined,
    undefined,
  ])
})

describe('resources', () => {
  it('close once, in reverse order and one at a time, and report the first failure at the end', async () => {
    const resources = new Resources()
    const closed = []
    resources.add({ close: () => closed.push('first') })
    resources.defer(() => Promise.reject(new Error('later failure')))
    resources.defer(() => {
      throw new Error('first failure')
    })
    resources.defer(async () => closed.push(await 'last'))
    await expect(resources.close()).rejects.toThrow('first failure')
    await expect(resources.close()).rejects.toThrow('first failure')
    expect(closed).toEqual(['last', 'first'])
  })

  it('close a latecomer at once, and end its start', async () => {
    const resources = new Resources()
    const closed = []
    await resources.close()
    expect(() => resources.add({ close: () => closed.push('late') })).toThrow('stopped')
    expect(closed).toEqual(['late'])
  })

  it('are closed quietly with a line in the log', async () => {
    const lines = []
    await closeQuietly(
      { close: () => Promise.reject(new Error('no')) },
      { debug: (line) => lines.push(line) },
    )
    await closeQuietly(null)
    expect(lines).toEqual(['Failed to close: no'])
  })
})

describe('options', () => {
  const names = ['lingerMs', 'acks', 'groupId']

  it.each([
    ['linger.ms', 'lingerMs'],
    ['linger', 'lingerMs'],
    ['gropuId', 'groupId'],
    ['ack', 'acks'],
    ['ac', null],
    ['groupI', 'groupId'],
    ['grip', null],
    ['brokers', 'bootstrap'],
    ['toString', null],
  ])('takes %s for %s', (name, intended) => {
    expect(intendedOption(name, names, { brokers: 'bootstrap' })).toBe(intended)
  })

  it('allows two edits at most, and prefers the first of the closest names', () => {
    expect(['abcdefghxx', 'abcdefgxxx'].map((name) => closestName(name, ['abcdefghij']))).toEqual([
      'abcdefghij',
      null,
    ])
    expect(closestName('abc', ['abd', 'abe'])).toBe('abd')
    expect(closestName('abc', [])).toBeNull()
  })

  it("throws the library's own error, without the value", () => {
    const check = optionChecker((message) => new RangeError(message))
    const rules = { size: rule.integer(1, 2), mode: rule.anyOf(rule.oneOf('a'), rule.arrayOf(rule.text)) }
    for (const options of [{ size: 1 }, { size: 2, mode: undefined }, { mode: 'a' }, { mode: ['x'] }])
      check('it', options, rules)
    expect(() => check('it', { size: 3 }, rules)).toThrow(
      new RangeError('size of it must be an integer from 1 to 2'),
    )
    expect(() => check('it', { mode: [''] }, rules)).toThrow('mode of it must be "a", or an array in which')
    expect(() => check('it', { colour: 1 }, rules)).toThrow(
      'it has no option "colour"; its options are size, mode',
    )
    expect(() => check('it', null, rules)).toThrow('the options of it must be an object')
  })
})

describe('waiting', () => {
  it('pauses for whole milliseconds, and leaves no timer after an abort', async () => {
    const clock = manualClock()
    const stop = new AbortController()
    const pauses = [
      pause(clock, 9.5),
      pause(clock, 99, stop.signal),
      pause(clock, Infinity, stop.signal),
    ].map(watch)
    await clock.advance(9.9)
    expect(pauses.map(({ state }) => state)).toEqual(['pending', 'pending', 'pending'])
    await clock.advance(0.1)
    expect(pauses.map(({ state }) => state)).toEqual(['resolved', 'pending', 'pending'])
    stop.abort()
    await pause(clock, 5, stop.signal)
    await clock.advance()
    expect([pauses[1].state, pauses[2].state, clock.timerCount]).toEqual(['resolved', 'resolved', 0])
  })

  it('aborts a signal with a TimeoutError', async () => {
    const clock = manualClock()
    const signal = timeoutSignal(clock, 10)
    await clock.advance(9)
    expect(signal.aborted).toBe(false)
    await clock.advance(1)
    expect(signal.reason.name).toBe('TimeoutError')
  })

  it('repeats until the callback cancels it', async () => {
    const clock = manualClock()
    const times = []
    const timer = repeat(clock, 10, () => times.push(clock.monotonicMs()) === 3 && timer.cancel())
    await clock.advance(100)
    expect(times).toEqual([10, 20, 30])
  })
})
