/** When a connector or task is restarted, and how it is stopped. */
import { describe, expect, it } from 'vitest'
import {
  AbortableTransactionError,
  ClientError,
  ProducerFencedError,
} from '../../../../src/client/client-error.ts'
import { WriteError } from '../../../../src/services/common/fenced-writer.ts'
import { RetriableError } from '../../../../src/services/connect/api/index.ts'
import { traceOf } from '../../../../src/services/connect/runtime/run-health.ts'
import { Supervisor } from '../../../../src/services/connect/runtime/supervisor.ts'
import { recordingLog, TestClock } from '../test-clock.ts'
import { workerConfig } from './support.ts'

describe('the supervisor', () => {
  function supervise(run, predecessor = undefined) {
    const clock = new TestClock()
    const log = recordingLog()
    const states = []
    const report = (state, trace) => states.push(`${clock.nowMs} ${state} ${trace?.split('\n')[0]}`)
    const config = workerConfig({ 'task.restart.backoff.max.ms': 3_000 })
    const supervisor = new Supervisor(
      { log, report, run: (own) => run(own, clock) },
      config,
      clock,
      predecessor,
    )
    return { clock, log, states, supervisor }
  }
  const cause = new ClientError('PRODUCER_FENCED', 'x', false)
  const refusal = new ClientError('MESSAGE_TOO_LARGE', 'x', false)

  it.each([
    [new RetriableError('x'), 'RESTARTING'],
    [new ProducerFencedError(cause), 'RESTARTING'],
    [new AbortableTransactionError(cause), 'RESTARTING'],
    [new WriteError('x'), 'RESTARTING'],
    [new DOMException('x', 'TimeoutError'), 'RESTARTING'],
    [Object.assign(new Error('x'), { name: 'RetriableError' }), 'RESTARTING'],
    [Object.assign(new Error('x'), { code: 'ECONNREFUSED' }), 'RESTARTING'],
    [Object.assign(new Error('x'), { code: 'EACCES' }), 'FAILED'],
    [refusal, 'FAILED'],
    [new AbortableTransactionError(refusal), 'FAILED'],
    [new AbortableTransactionError(new ClientError('TOPIC_AUTHORIZATION_FAILED', 'x', false)), 'FAILED'],
    [new AbortableTransactionError(new ClientError('TIMED_OUT', 'x', true)), 'RESTARTING'],
    [new WriteError('x', { cause }), 'RESTARTING'],
    [new WriteError('x', { cause: refusal }), 'FAILED'],
    [{ name: 'TimeoutError', retriable: true }, 'FAILED'],
    [null, 'FAILED'],
  ])('after %s reports %s', async (error, state) => {
    const { clock, states } = supervise(() => Promise.reject(error))
    await clock.pass(1_000)
    expect(states.map((line) => line.split(' ')[1])).toEqual(state === 'FAILED' ? [state] : [state, state])
  })

  it('doubles the back-off up to its limit, and starts over after a run that outlasted the limit', async () => {
    const durations = [0, 0, 3_000, 3_001, 0]
    const { clock, states } = supervise(async (_run, own) => {
      if (durations.length === 0) return
      await new Promise((resolve) => own.schedule(durations.shift(), resolve))
      throw new RetriableError('down')
    })
    await clock.pass(60_000)
    expect(states.map((line) => line.match(/\d+/g).join(' '))).toEqual([
      '0 1 1000',
      '1000 2 2000',
      '6000 3 3000',
      '12001 1 1000',
      '13001 2 2000',
    ])
  })

  it('starts only when its predecessor has stopped, and not at all if it was stopped first', async () => {
    const predecessor = Promise.withResolvers()
    const started = []
    const [first, second] = ['first', 'second'].map((name) =>
      supervise(async () => void started.push(name), predecessor.promise),
    )
    await first.clock.settle()
    expect(started).toEqual([])
    void second.supervisor.stop()
    predecessor.resolve()
    await first.clock.settle()
    expect(started).toEqual(['first'])
  })

  it('reports the first failure, and leaves a run behind that ignores both signals', async () => {
    const events = []
    const { clock, states } = supervise((run, own) => {
      run.abandon.addEventListener('abort', () => events.push(own.nowMs))
      run.fail(new Error('first'))
      run.health.onRunning()
      own.schedule(100, () => run.fail(new Error('second')))
      return new Promise(() => {})
    })
    await clock.pass(60_000)
    expect([events, states]).toEqual([[5_000], ['6000 FAILED Error: first']])
  })

  it('ends a run that has returned without abandoning it, and hides secrets in the fields of its logs', async () => {
    let seen = null
    const { clock, log } = supervise(async (run) => {
      seen = run
      run.secrets.push(' pass ', 'abc')
      run.log.child({}).info('pass abc', { text: 'a pass', count: 1 })
    })
    await clock.pass(60_000)
    expect([seen.signal.aborted, seen.abandon.aborted]).toEqual([true, false])
    expect(log.lines).toEqual(['info: [hidden] abc {"text":"a [hidden]","count":1}'])
  })

  it('prints the frames and causes of an error, and ends a cycle of causes', () => {
    const error = new Error('loop')
    expect(traceOf(new TypeError('outer', { cause: 'text' }))).toMatch(
      /^TypeError: outer\n {4}at .*\nCaused by: text$/s,
    )
    expect(traceOf(Object.assign(error, { cause: error })).match(/Caused by/g)).toHaveLength(5)
  })
})
