/** Runs one task under a real supervisor, against a client whose responses the test releases. */
import { ServiceConfig } from '../../../../src/services/common/config.ts'
import { defineConfig } from '../../../../src/services/connect/api/index.ts'
import { inspectConnector, requireValid } from '../../../../src/services/connect/config/connector-config.ts'
import { workerConfigOf } from '../../../../src/services/connect/config/worker-config.ts'
import { entryOf, Plugins } from '../../../../src/services/connect/plugins/plugins.ts'
import { ErrorPolicy } from '../../../../src/services/connect/runtime/error-policy.ts'
import { Pipeline } from '../../../../src/services/connect/runtime/pipeline.ts'
import { Supervisor } from '../../../../src/services/connect/runtime/supervisor.ts'
import { OffsetState } from '../../../../src/services/connect/storage/offset-state.ts'
import { recordingLog, TestClock } from '../test-clock.ts'

export const asText = (values) =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [name, String(value)]))
export const workerConfig = (own = {}) => workerConfigOf(new ServiceConfig(Object.entries(asText(own))))

/** Hands items from the test to a `poll`. An error is thrown. */
export class Feed {
  #items = []
  #wake = () => {}

  push(...items) {
    this.#items.push(...items)
    this.#wake()
  }

  get size() {
    return this.#items.length
  }

  /** Resolves to an empty batch at the timeout, and when the signal aborts. */
  async take(clock, signal, timeoutMs = Number.MAX_SAFE_INTEGER) {
    if (this.#items.length === 0) {
      const { promise, resolve } = Promise.withResolvers()
      const timer = clock.schedule(timeoutMs, resolve)
      this.#wake = resolve
      signal.addEventListener('abort', resolve)
      await promise
      signal.removeEventListener('abort', resolve)
      timer.cancel()
    }
    const item = this.#items.shift() ?? []
    if (item instanceof Error) throw item
    return item
  }
}

export class TaskBench {
  clock = new TestClock()
  log = recordingLog()
  /** What the task and the client were asked to do, in order. */
  calls = []
  states = []
  counts = {}
  /** The sends that are neither acknowledged nor refused. */
  sends = []
  isCurrent = true
  #nextOffset = 100

  send = (topic, given) => {
    const records = [given].flat()
    const { promise, resolve, reject } = Promise.withResolvers()
    const acknowledge = () =>
      resolve(records.map(() => ({ topic, partition: 0, offset: this.#nextOffset++ })))
    this.sends.push({ topic, records, promise, acknowledge, reject })
    return promise
  }

  async acknowledge(index = 0) {
    this.sends.splice(index, 1)[0].acknowledge()
    await this.clock.settle()
  }

  async refuse(error, index = 0) {
    this.sends.splice(index, 1)[0].reject(error)
    await this.clock.settle()
  }

  /** The calls since the last time. */
  takeCalls() {
    return this.calls.splice(0)
  }

  get state() {
    return this.states.at(-1)
  }

  stop() {
    return this.clock.run(this.supervisor.stop())
  }

  /** `run` receives the plugin and the task's environment. */
  async start(run, plugin, { properties = {}, configs = {}, plugins = [], client, worker: parts }) {
    const { clock, log } = this
    const own = { name: 'Test', config: defineConfig({}), ...plugin }
    const worker = {
      config: workerConfig({
        'key.converter': 'StringConverter',
        'value.converter': 'StringConverter',
        ...configs,
      }),
      plugins: new Plugins([own, ...plugins].map(entryOf)),
      world: { clock },
      offsets: new OffsetState(),
      ...parts,
    }
    const all = asText({ name: 'c', 'connector.class': 'Test', ...properties })
    const config = requireValid(await inspectConnector(all, worker))
    const metrics = {
      figures: {},
      count: (name, amount = 1) => void (this.counts[name] = (this.counts[name] ?? 0) + amount),
    }

    const runOnce = async (attempt) => {
      attempt.secrets.push('hunter22')
      await run(own, {
        worker,
        config,
        context: { connectorName: 'c', taskId: 3, client, clock, signal: attempt.signal },
        run: attempt,
        pipeline: await Pipeline.open(config, worker.world, run.log),
        requestedSkips: () => [],
        errors: new ErrorPolicy(config, attempt, metrics, { add() {} }, clock),
        metrics,
        trackTopic() {},
        isCurrent: () => this.isCurrent,
      })
    }
    const report = (state, trace) =>
      this.states.push(trace === null ? state : `${state} ${trace.split('\n')[0]}`)
    this.supervisor = new Supervisor({ log, run: runOnce, report }, worker.config, clock, undefined)
    await clock.settle()
    return this
  }
}
