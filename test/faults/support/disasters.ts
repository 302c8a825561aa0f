/**
 * Takes a deployment through the losses of its disks, with only `deploy start` and the commands that it prints.
 *
 * After each step, the sample kafkajs application writes, and a kafkajs group must find every order that should have survived.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs, { type Admin, type Kafka } from 'kafkajs'
import { printedCommands } from '../../docs/page-follower.ts'
import { ROOT } from '../../docs/pages.ts'
import { type Launched, launch, type Outcome } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { textArgument } from './script.ts'

/** Selects the steps after the first by their titles. */
const ONLY = new RegExp(textArgument('only') ?? '')
const WAIT_MS = 600_000
const ORDERS_PER_STEP = 20
/** `deploy start`, the command that it names, and that command with each flag that it asks for. */
const COMMANDS_MAX = 4
/** A group that has read further than the surviving disk goes. */
const AHEAD = { groupId: 'ahead', topic: 'orders' }

export interface Site {
  readonly directory: string
  readonly brokers: string
  /** Runs a command line in the directory, as the operator. */
  attempt(command: string): Promise<Outcome>
  /** The same, in a process group of its own. */
  launch(command: string): Launched
  stop(ids: readonly number[]): Promise<unknown>
  /** Stops these nodes, and gives them new disks. */
  loseDisks(ids: readonly number[]): Promise<unknown>
  /** Starts these nodes as a restart of their machines would, without `deploy start`. */
  boot(ids: readonly number[]): Promise<unknown>
}

export class Disasters {
  readonly #site: Site
  #orders: string[] = []

  constructor(site: Site) {
    this.#site = site
  }

  get orderCount(): number {
    return this.#orders.length
  }

  async run(command: string): Promise<string> {
    const { code, stdout, output } = await this.#site.attempt(command)
    assert.equal(code, 0, `${command}\n${output}`)
    return stdout
  }

  async step(title: string, work: () => Promise<unknown>): Promise<void> {
    if (this.#orders.length > 0 && !ONLY.test(title)) return
    const startMs = performance.now()
    await work()
    const seconds = Math.round((performance.now() - startMs) / 1_000)
    await this.run('./sluice cluster health')
    this.#orders.push(...(await this.#write()))
    assert.deepEqual([...(await this.#read())].sort(), this.#orders.toSorted())
    console.log(`${title}: ${seconds} s, ${this.#orders.length} orders so far`)
  }

  async setUp(): Promise<string> {
    await this.run('./sluice deploy start && ./sluice topic create orders --partitions 6')
    return await this.run("./sluice deploy add-login app --producer --consumer --topic orders --group '*'")
  }

  /** `ids` are all nodes, with the three voters first. */
  async meetAll(ids: readonly number[]): Promise<void> {
    const site = this.#site
    const [first, second, third] = ids
    await this.step('One lost disk', async () => {
      await site.loseDisks([first])
      await this.#follow(['start'])
    })
    await this.step('Two lost disks', async () => {
      await this.#withAdmin((admin) =>
        admin.setOffsets({ ...AHEAD, partitions: [{ partition: 0, offset: '9999' }] }),
      )
      await site.loseDisks([second, third])
      const restore = await site.attempt('./sluice deploy restore --execute')
      assert.match(restore.stderr, /loses less:\n.*deploy recover\n.*nothing was changed/s)
      await this.#follow(['start', 'recover', 'recover --execute'])
      await this.#withAdmin(async (admin) => {
        const [{ partitions }] = await admin.fetchOffsets({ groupId: AHEAD.groupId, topics: [AHEAD.topic] })
        const offsets = [partitions, await admin.fetchTopicOffsets(AHEAD.topic)]
        const [committed, end] = offsets.map((list) => list.find(({ partition }) => partition === 0).offset)
        assert.equal(committed, end)
      })
    })
    await this.step('Two lost disks, whose nodes already wait', async () => {
      await site.loseDisks([first, second])
      await site.boot([first, second])
      await until('health names the next step', WAIT_MS, async () =>
        /deploy (start|recover)$/m.test((await site.attempt('./sluice cluster health')).output),
      )
      await this.#follow(['start', 'recover', 'recover --execute'])
    })
    await this.step('Two lost disks, whose nodes have formed a new cluster', () => this.#split(ids))
    await this.step('All disks lost, and an empty cluster started', () => this.#startEmpty(ids))
    await this.step('All disks lost', () => this.#loseAll(ids))
    await this.step('A restore that is interrupted at each step', () => this.#interrupt())
    await this.step('A restore of the running cluster, and its undoing', () => this.#restoreAndUndo())
  }

  async #split([first, second, third, ...others]: readonly number[]): Promise<void> {
    const site = this.#site
    await site.loseDisks([first, second])
    await site.stop([third, ...others])
    await site.boot([first, second])
    await until(
      'the new cluster takes a record',
      WAIT_MS,
      async () => (await site.attempt('echo new | ./sluice produce stray')).code === 0,
    )
    // The last command that it prints continues with the side that has the most data.
    const outputs = await this.#follow([
      'start',
      `recover --node ${third}`,
      `recover --node ${third} --execute`,
    ])
    assert.match(outputs.at(-1), /moves to the subdirectory set-aside/)
  }

  /** The point is older than the administrator's password. */
  async #loseAll(ids: readonly number[]): Promise<void> {
    await this.run('./sluice backup create && ./sluice deploy change-password admin --execute')
    await this.#site.loseDisks(ids)
    await this.#follow(['start', 'restore', 'restore --execute'])
  }

  async #startEmpty(ids: readonly number[]): Promise<void> {
    await this.run('./sluice backup create')
    await this.#site.loseDisks(ids)
    await this.run('./sluice deploy start --new-cluster && echo new | ./sluice produce stray')
    await this.#follow(['start', 'restore', 'restore --discard-data', 'restore --discard-data --execute'])
  }

  /** The orders of the last step are in no point yet. */
  async #interrupt(): Promise<void> {
    for (const line of [/^Verifying/m, /has the old data/, /^Restoring/m]) {
      const command = this.#site.launch('exec ./sluice deploy restore --execute')
      await until(`the restore prints ${line}`, WAIT_MS, () => {
        assert.equal(command.child.exitCode, null, command.output())
        return line.test(command.output())
      })
      // A terminal sends Ctrl-C to the whole process group.
      process.kill(-command.child.pid, 'SIGINT')
      assert.match((await command.exited).output, /repeat the command|To finish, run/i)
    }
    await this.run('./sluice deploy restore --execute')
  }

  async #restoreAndUndo(): Promise<void> {
    const { id } = JSON.parse(await this.run('./sluice backup create --json'))
    const newer = await this.#write()
    const output = await this.run(`./sluice deploy restore --point ${id} --execute`)
    assert.deepEqual([...(await this.#read())].sort(), this.#orders.toSorted())

    await this.run(`${printedCommands(output).at(-1)} --execute`)
    this.#orders.push(...newer)
  }

  /** Runs `deploy start`, and then the last command of each failure. Resolves to their outputs. */
  async #follow(expected: readonly string[]): Promise<string[]> {
    const commands = ['./sluice deploy start']
    const outputs: string[] = []
    while (commands.length <= COMMANDS_MAX) {
      const { code, stderr, output } = await this.#site.attempt(commands.at(-1))
      outputs.push(output)
      const next = printedCommands(stderr).at(-1)
      if (code === 0 || next === undefined) {
        assert.equal(code, 0, outputs.join('\n'))
        break
      }
      commands.push(next)
    }
    assert.deepEqual(
      commands.map((command) => command.split(' deploy ')[1]),
      expected,
      outputs.join('\n'),
    )
    return outputs
  }

  /** Runs the application until it has stored some orders. */
  async #write(): Promise<string[]> {
    const { directory, brokers } = this.#site
    const env = {
      KAFKA_BROKERS: brokers,
      KAFKA_USER: 'app',
      KAFKA_PASSWORD_FILE: `${directory}/logins/app/password`,
      KAFKA_CA_FILE: `${directory}/logins/app/ca.pem`,
    }
    const app = launch([process.execPath, join(ROOT, 'deploy/compose/app/app.mjs')], { env })
    const stored = (): string[] => app.output().match(/(?<=^Stored order )\S+(?=\n)/gm) ?? []
    try {
      await until('the application writes', WAIT_MS, () => {
        assert.equal(app.child.exitCode, null, app.output().slice(-2_000))
        return stored().length >= ORDERS_PER_STEP
      })
    } finally {
      await app.kill('SIGTERM')
    }
    return stored()
  }

  #client(): Kafka {
    const file = (name: string): string => readFileSync(`${this.#site.directory}/logins/app/${name}`, 'utf8')
    return new kafkajs.Kafka({
      brokers: this.#site.brokers.split(','),
      ssl: { ca: file('ca.pem') },
      sasl: { mechanism: 'scram-sha-512', username: 'app', password: file('password') },
      logLevel: kafkajs.logLevel.NOTHING,
    })
  }

  #withAdmin<T>(work: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = this.#client().admin()
    return work(admin).finally(() => admin.disconnect())
  }

  /** The keys of all records in the topic. */
  async #read(): Promise<string[]> {
    const consumer = this.#client().consumer({ groupId: randomUUID(), maxWaitTimeInMs: 200 })
    const keys: string[] = []
    try {
      const count = (await this.#withAdmin((admin) => admin.fetchTopicOffsets('orders'))).reduce(
        (sum, { high }) => sum + Number(high),
        0,
      )
      await consumer.subscribe({ topic: 'orders', fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void keys.push(String(message.key)) })
      await until('the group has read every record', WAIT_MS, () => keys.length >= count)
    } finally {
      await consumer.disconnect()
    }
    return keys
  }
}
