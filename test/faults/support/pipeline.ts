/** Runs a program that behaves like `pipeline-client.ts`, and counts what it reports. */
import { join } from 'node:path'
import { franzGo, java, librdkafka } from '../../interop/support/programs.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { pause, textArgument } from './script.ts'

const WAIT_MS = 120_000
const script = [process.execPath, join(import.meta.dirname, 'pipeline-client.ts')]
const CLIENTS = {
  kafkajs: () => script,
  replacement: () => script,
  librdkafka: () => librdkafka('librdkafka-pipeline.py'),
  java: () => java('Pipeline', 'Client'),
  'franz-go': () => franzGo('./pipeline'),
}

/** Builds the programs that `--clients` names. */
export function pipelineCommands(): Map<string, string[]> {
  return new Map((textArgument('clients') ?? 'kafkajs').split(',').map((name) => [name, CLIENTS[name]()]))
}

export async function awaitFlowing(pipelines: readonly Pipeline[]): Promise<void> {
  await until('Every client runs', WAIT_MS, () => pipelines.every(({ isFlowing }) => isFlowing))
}

/** Stops the producers, and waits for the rest. */
export async function drain(pipelines: readonly Pipeline[]): Promise<void> {
  for (const pipeline of pipelines) pipeline.process.child.stdin?.end()
  await pause(2_000)
  await until('Every record is read', WAIT_MS, () => pipelines.every(({ unread }) => unread.length === 0))
}

export class Pipeline {
  readonly name: string
  readonly process: Launched
  /** The gaps are reported for each phase. */
  phase = 'start'
  readonly #acked = new Set<string>()
  /** By topic and value: the positions at which the group has read it. */
  readonly #positions = new Map<string, Set<string>>()
  readonly #lastMs = new Map<string, number>()
  /** By phase and step. */
  readonly #gapsMs: Record<string, Record<string, number>> = {}
  #redeliveries = 0

  constructor(name: string, command: readonly string[], address: string, variables = {}) {
    this.name = name
    this.process = launch([...command, address, name], { env: { ...process.env, ...variables } })
    this.process.lines().on('line', (line) => this.#onLine(line))
  }

  get isFlowing(): boolean {
    return this.#lastMs.size === 3
  }

  get unread(): string[] {
    return [...this.#acked]
      .flatMap((value) => [`${this.name}-in ${value}`, `${this.name}-out ${value}`])
      .filter((key) => !this.#positions.has(key))
  }

  /** Prints the figures, and returns the violations. */
  report(): string[] {
    console.log(`${this.name}: ${this.#acked.size} acknowledged, ${this.#redeliveries} delivered again`)
    console.log('Longest gaps in ms:', this.#gapsMs)
    const repeated = [...this.#positions]
      .filter(([, at]) => at.size > 1)
      .map(([key, at]) => `${key} at ${[...at].join(' and ')}`)
    return Object.entries({ unread: this.unread, 'stored twice': repeated })
      .filter(([, keys]) => keys.length > 0)
      .map(([what, keys]) => `${keys.length} records are ${what}, such as ${keys.slice(0, 4).join(', ')}`)
  }

  #onLine(line: string): void {
    const [kind, subject, position, value] = line.split(' ')
    if (kind === 'acked') {
      this.#acked.add(subject)
      this.#onProgress('send')
    } else if (kind === 'read') {
      const positions = this.#positions.get(`${subject} ${value}`) ?? new Set()
      if (positions.has(position)) this.#redeliveries++
      this.#positions.set(`${subject} ${value}`, positions.add(position))
      this.#onProgress(subject.endsWith('-in') ? 'read' : 'copy')
    } else console.log(`  ${this.name}: ${line}`)
  }

  #onProgress(step: string): void {
    const nowMs = performance.now()
    this.#gapsMs[this.phase] ??= {}
    const gaps = this.#gapsMs[this.phase]
    gaps[step] = Math.max(gaps[step] ?? 0, Math.round(nowMs - (this.#lastMs.get(step) ?? nowMs)))
    this.#lastMs.set(step, nowMs)
  }
}
