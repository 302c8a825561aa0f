/** Runs one program on a cluster, and returns what its application saw. */
import { randomUUID } from 'node:crypto'
import { until, WaitTimeout } from '../support/wait.ts'
import { Member, type ProcessPool } from './member.ts'
import {
  hasStep,
  type Observation,
  type Outcome,
  type Program,
  partitionOf,
  recordIds,
  type Step,
} from './program.ts'
import { Topic } from './topic.ts'

/** A program that has waited this long for one condition is stuck. */
const STUCK_MS = 120_000

export interface Environment {
  readonly bootstrap: string
  readonly pool: ProcessPool
  readonly gathersLeaders: boolean
  /** Resolves when each node has restarted. `onDown` is called while a node is down. */
  restart(onDown: (node: number) => void): Promise<void>
  trace?(line: string): void
}

class Failure extends Error {}

class Run {
  readonly #program: Program
  readonly #environment: Environment
  readonly #topic: Topic
  /** Oldest first. */
  readonly #members: Member[] = []
  #groupCount = 0
  /** The reports of the current step. */
  #reports: { group: number; words: string[] }[] = []

  constructor(program: Program, environment: Environment) {
    this.#program = program
    this.#environment = environment
    this.#topic = new Topic(program, `${program.name}-${randomUUID().slice(0, 8)}`, environment.bootstrap)
  }

  async run(): Promise<Outcome> {
    await using topic = this.#topic
    const outcome: Observation[] = []
    try {
      await topic.create(this.#program.partitions)
      for (const [index, step] of this.#program.steps.entries()) {
        this.#environment.trace?.(`${this.#program.name} step ${index} ${JSON.stringify(step)}`)
        await this.#execute(step, index)
        await this.#settle()
        outcome.push(await this.#observe(step))
      }
    } catch (error) {
      outcome.push({ failure: error instanceof Failure ? error.message : `operator: ${error.message}` })
    }
    await Promise.all(this.#members.map((member) => member.kill()))
    return outcome
  }

  async #execute(step: Step, index: number): Promise<void> {
    const topic = this.#topic
    switch (step.do) {
      case 'write':
        if (step.poison) await this.#command(`poison ${recordIds(index, 0)[1]}`)
        await topic.write(index)
        return this.#awaitLastRecords(index)
      case 'compact':
        return topic.compact(index)
      case 'purge':
        await topic.write(index)
        return topic.purge(step.keep)
      case 'grow': {
        const known = topic.partitions.length
        await topic.grow(step.partitions)
        return topic.write(index, topic.partitions.slice(known))
      }
      case 'recreate':
        await topic.recreate(step.partitions)
        return topic.write(index)
      case 'start':
        return this.#start(step)
      case 'stop':
        await this.#command('stop', this.#members.slice(0, 1))
        return this.#release()
      case 'crash':
        return this.#crash()
      case 'commit':
        return this.#command('commit')
      case 'rewind':
        return this.#seek('low')
      case 'pause':
        await this.#command('pause')
        await this.#settle()
        await topic.write(index)
        if (step.meanwhile === 'purge') await topic.purge(1)
        if (step.meanwhile === 'skip') await this.#seek('high')
        return this.#command('resume')
      case 'resetOffsets':
      case 'deleteGroup':
        return topic[step.do](this.#groupId(0))
      case 'restart':
        return this.#restart(step.stopsAt)
    }
  }

  async #start({ from, seek }: Step & { do: 'start' }): Promise<void> {
    const { client, application, groupId } = this.#program
    const { bootstrap, pool, trace } = this.#environment
    if (groupId === 'random' || this.#groupCount === 0) this.#groupCount++
    const group = this.#groupCount - 1
    const options = {
      ...application,
      bootstrap,
      topic: this.#topic.name,
      group: this.#groupId(group),
      clientId: application.clientId === 'own' && this.#program.name,
      from,
      seek,
      // With the defaults, a group waits 30 s or more for a crashed member, and five minutes for new partitions.
      sessionMs: hasStep(this.#program, 'crash') && (application.timing === 'quick' ? 10_000 : 20_000),
      metadataMs: hasStep(this.#program, 'grow', 'recreate') && 1_000,
    }

    const launched = pool.take(client)
    const member = new Member(launched, group, (words) => {
      trace?.(`${this.#program.name}   member ${launched.child.pid}: ${words.join(' ')}`)
      this.#reports.push({ group, words })
    })
    // With this protocol, librdkafka does not report an empty first assignment.
    if (application.protocol === 'consumer' && this.#topic.partitions.length === 1) member.assigned = []
    this.#members.push(member)
    const pairs = Object.entries(options).filter(([, value]) => value)
    await this.#command(`start ${pairs.map((pair) => pair.join('=')).join(' ')}`, [member])
  }

  #release(): void {
    this.#environment.pool.release(this.#program.client, this.#members.shift().detach())
  }

  async #crash(): Promise<void> {
    const crashed = this.#members.shift()
    // The crashed member may have had no partition, so only a new assignment shows that the group has removed it.
    for (const member of this.#members) if (member.group === crashed.group) member.assigned = null
    await crashed.kill()
  }

  async #seek(watermark: 'low' | 'high'): Promise<void> {
    const watermarks = await this.#topic.fetchWatermarks()
    await this.#command(`seek ${watermarks.map((partition) => partition[watermark]).join(' ')}`)
  }

  async #restart(stopsAt?: number): Promise<void> {
    await this.#environment.restart((node) => node === stopsAt && this.#members[0].send('stop'))
    await this.#topic.reconnect()
    if (stopsAt === undefined) return
    await this.#wait('stop', () => !this.#members[0].isBusy)
    this.#release()
  }

  #awaitLastRecords(step: number): Promise<void> {
    const lastIds = this.#topic.partitions.map((partition) => recordIds(step, partition).at(-1))
    return this.#wait('records', () =>
      this.#members.every(({ group }) => lastIds.every((id) => this.#received(group).includes(id))),
    )
  }

  /** Waits until each group owns every partition once, and all members were idle at the same time. */
  async #settle(): Promise<void> {
    const { partitions } = this.#topic
    // On Kafka, kafkajs may keep the partitions that a recreated topic no longer has.
    const owned = ({ assigned }: Member) => assigned.filter((partition) => partitions.includes(partition))
    const isAssigned = () =>
      [...Map.groupBy(this.#members, ({ group }) => group).values()].every(
        (members) =>
          members.every(({ assigned }) => assigned !== null) &&
          String(members.flatMap(owned).sort()) === String(partitions),
      )
    for (let round = 0; round < 10; round++) {
      await this.#wait('assignment', isAssigned)
      const reportCount = this.#reports.length
      await this.#command('settle')
      if (isAssigned() && (this.#members.length < 2 || this.#reports.length === reportCount)) return
    }
    throw new Failure('stuck: rebalances')
  }

  #command(command: string, members = this.#members): Promise<void> {
    for (const member of members) member.send(command)
    return this.#wait(command.split(' ')[0], () => !members.some((member) => member.isBusy))
  }

  async #wait(what: string, isMet: () => boolean): Promise<void> {
    const check = () => {
      const failure = this.#members.map((member) => member.failure).find(Boolean)
      if (failure) throw new Failure(failure)
      return isMet()
    }
    await until(what, STUCK_MS, check, 100).catch((error) => {
      throw error instanceof WaitTimeout ? new Failure(`stuck: ${what}`) : error
    })
  }

  async #observe(step: Step): Promise<Observation> {
    if (this.#groupCount === 0) return {}
    const ends = (await this.#topic.fetchWatermarks()).map(({ high }) => high)
    const committed = await this.#topic.fetchCommitted(this.#groupId(this.#groupCount - 1), ends)

    const records = Array.from({ length: this.#groupCount }, (_, group) => this.#received(group).join(' '))
    const events = [...new Set(this.#reported('event').map(([name]) => name))].sort()
    const shows = (kind: string, partition: number, offset: number) =>
      this.#reported(kind).some((args) => Number(args[0]) === partition && Number(args[1]) >= offset)
    const reached = ends.map((end, partition) =>
      shows('record', partition, end - 1) ? 'h' : shows('position', partition, end) ? 'p' : '-',
    )
    const watermarks = [...new Set(this.#reported('watermarks').map((args) => args.join(':')))].sort()
    this.#reports = []
    return {
      ...(records.some(Boolean) && { records }),
      ...(events.length > 0 && { events }),
      ...(committed.some((offset) => offset !== -1) && { committed }),
      ends,
      ...(step.do === 'start' && { reached: reached.join('') }),
      ...(step.do === 'start' && watermarks.length > 0 && { watermarks: watermarks.join(' ') }),
    }
  }

  /** The arguments of this step's reports of one kind. */
  #reported(kind: string, group?: number): string[][] {
    return this.#reports
      .filter((report) => report.words[0] === kind && report.group === (group ?? report.group))
      .map(({ words }) => words.slice(1))
  }

  #received(group: number): string[] {
    return this.#reported('record', group)
      .map(([, , id]) => id)
      .sort((a, b) => partitionOf(a) - partitionOf(b))
  }

  #groupId(group: number): string {
    return `${this.#topic.name}-${group}`
  }
}

export function run(program: Program, environment: Environment): Promise<Outcome> {
  return new Run(program, environment).run()
}
