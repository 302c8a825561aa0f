/** A capture of a scripted server, in virtual time. */
import { onTestFinished } from 'vitest'
import { binlogConfig } from '../../../../integration/connectors/cdc-mysql-support.ts'
import {
  changesOf,
  onlyOffset,
  statusOf,
  validate,
} from '../../../../integration/connectors/cdc-mysql-tasks.ts'
import { startTask } from '../../../../interop/support/cdc-mysql/comparison.ts'
import { intercept } from '../../../../interop/support/cdc-mysql/tape.ts'
import { TestClock } from '../../test-clock.ts'
import { ScriptedServer } from './scripted-server.ts'

export class Scene {
  clock = new TestClock()
  offsets = new Map()
  records = []
  task = null
  #reported = 0
  #failure = null
  #polling = null
  #isStopping = false

  constructor(flavor = 'mysql', variables = {}) {
    this.address = { flavor, port: 3306 }
    this.server = new ScriptedServer(flavor, variables)
    const interception = intercept(() => this.server.login())
    onTestFinished(async () => {
      await this.stop()
      interception[Symbol.dispose]()
    })
  }

  get offset() {
    return onlyOffset(this.offsets)
  }

  get status() {
    return statusOf(this.task)
  }

  /** The stored ones, such as `shop.t rows`. */
  get gaps() {
    return JSON.parse(this.offset.ledger).gaps.flatMap(({ tables, kind }) =>
      tables.map((name) => `${name} ${kind}`),
    )
  }

  /** Starts a task from the stored offset, which polls until it has `count` records. Returns what `pass` does. */
  async start(more = {}, count = Number.POSITIVE_INFINITY) {
    await this.stop()
    const own = { 'include.schema.changes': false, 'database.server.id': 9, ...more }
    this.task = await startTask(binlogConfig(this.address, 'db', own), this)
    this.#isStopping = false
    this.#failure = null
    this.#polling = this.#poll(this.records.length + count)
    return await this.pass()
  }

  async stop() {
    this.#isStopping = true
    await this.task?.stop()
    await this.#polling
  }

  /** Returns the new changes, such as `c 1`, or throws the task's failure. */
  async pass(seconds = 2) {
    for (let second = 0; second < seconds; second++) {
      await this.clock.pass(1000)
      this.server.wake()
    }
    await this.clock.settle()
    if (this.#failure) throw this.#failure
    const fresh = this.records.slice(this.#reported)
    this.#reported = this.records.length
    return changesOf(fresh.filter(({ value }) => value?.op !== 't'))
  }

  async validate(more = {}) {
    const warnings = []
    const problem = await validate(this.address, more, (key, message) => warnings.push(`${key}: ${message}`))
    return { problem, warnings }
  }

  async #poll(total: number) {
    try {
      while (!this.#isStopping && this.records.length < total) this.records.push(...(await this.task.poll()))
    } catch (error) {
      this.#failure = error
    }
  }
}

/** After the snapshot of `shop.t`. */
export async function streaming(flavor = 'mysql', more = {}, variables = {}) {
  const scene = new Scene(flavor, variables)
  await scene.start(more)
  return scene
}
