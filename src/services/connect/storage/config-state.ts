/** The connectors and their tasks, as the records of Kafka Connect's config topic describe them. */
import type { VerificationRequest } from '../../../admin-tools/connector-verification.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'
import type { Properties } from '../api/index.ts'

export type TargetState = 'STARTED' | 'PAUSED' | 'STOPPED'

export interface StoredConnector {
  readonly name: string
  /** Replaced, never modified, so its identity tells whether it has changed. The same holds for `tasks`. */
  properties: Properties
  tasks: readonly Properties[]
  /** The producers of all earlier task configs are fenced (KIP-618). */
  isFenced: boolean
}

export interface RestartRequest {
  readonly connector: string
  /** Only this task, and not the connector. */
  readonly task?: number
  readonly includeTasks: boolean
  readonly onlyFailed: boolean
}

/** The timestamp tells it from another record at this offset, as after a truncation of the log. */
export interface HaltedRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
}

/** A record that an operator has told a sink to leave out. */
export interface RequestedSkip extends HaltedRecord {
  readonly topicId: string
  /** Why the sink had halted. */
  readonly cause: string
}

/** For each connector. With their causes they fit into one record. A sink that meets a forgotten one again halts there. */
export const SKIPS_KEPT = 200

const KEY =
  /^(connector|tasks-fencing|task|commit|target-state|restart-connector|restart-task|verification|skips)-(.*)$/s

export const taskKey = (connector: string, task: number): string => `${connector}-${task}`

export function splitTaskKey(key: string): { connector: string; task: number } {
  const dash = key.lastIndexOf('-')
  return { connector: key.slice(0, dash), task: Number(key.slice(dash + 1)) }
}

const record = (key: string, value: object | null): StateRecord => ({
  key,
  value: value && JSON.stringify(value),
})

export const configRecords = {
  connector: (name: string, properties: Properties) => record(`connector-${name}`, { properties }),
  /** `state` is for workers that predate STOPPED. */
  targetState: (name: string, state: TargetState) =>
    record(`target-state-${name}`, { state: state === 'STOPPED' ? 'PAUSED' : state, 'state.v2': state }),
  tasks: (name: string, tasks: readonly Properties[]) => [
    ...tasks.map((properties, task) => record(`task-${taskKey(name, task)}`, { properties })),
    record(`commit-${name}`, { tasks: tasks.length }),
  ],
  taskCount: (name: string, count: number) => record(`tasks-fencing-${name}`, { 'task-count': count }),
  /** Null cancels it. */
  verification: (name: string, request: VerificationRequest | null) =>
    record(`verification-${name}`, request),
  skips: (name: string, skips: readonly RequestedSkip[]) =>
    record(`skips-${name}`, skips.length === 0 ? null : { skips }),
  restart: ({ connector, task, includeTasks, onlyFailed }: RestartRequest) =>
    task === undefined
      ? record(`restart-connector-${connector}`, { 'include-tasks': includeTasks, 'only-failed': onlyFailed })
      : record(`restart-task-${taskKey(connector, task)}`, {}),
}

export class ConfigState {
  readonly connectors = new Map<string, StoredConnector>()
  /** The last one that was requested for each connector. */
  readonly verifications = new Map<string, VerificationRequest>()
  readonly verificationListeners = new Set<() => void>()
  /** By connector, the oldest first. */
  readonly skips = new Map<string, readonly RequestedSkip[]>()
  onChange: () => void = () => {}
  onRestart: (request: RestartRequest) => void = () => {}
  readonly #targetStates = new Map<string, TargetState>()
  /** By task key. A commit record puts them in force. */
  readonly #taskConfigs = new Map<string, Properties>()
  /** Compaction can leave a connector's tasks before its own record. */
  readonly #earlyTasks = new Map<string, Pick<StoredConnector, 'tasks' | 'isFenced'>>()
  /** It outlives a deletion, because a task of the deleted connector may still run somewhere. */
  readonly #taskCounts = new Map<string, number>()

  targetState(name: string): TargetState {
    return this.#targetStates.get(name) ?? 'STARTED'
  }

  /** How many tasks may have produced since the last fencing. */
  taskCountToFence(name: string): number {
    return this.#taskCounts.get(name) ?? 0
  }

  get taskKeys(): string[] {
    return [...this.connectors.values()].flatMap(({ name, tasks }) =>
      tasks.map((_, task) => taskKey(name, task)),
    )
  }

  /** Task configs hold passwords too, so they are deleted with their connector. */
  deletionOf(name: string): StateRecord[] {
    const tasks = [...this.#taskConfigs.keys()].filter((key) => splitTaskKey(key).connector === name)
    const keys = [
      `connector-${name}`,
      `target-state-${name}`,
      `commit-${name}`,
      ...tasks.map((key) => `task-${key}`),
      ...(this.verifications.has(name) ? [`verification-${name}`] : []),
      ...(this.skips.has(name) ? [`skips-${name}`] : []),
    ]
    return keys.map((key) => record(key, null))
  }

  readonly apply = ({ key, value }: StateRecord): void => {
    const [, type, name = ''] = KEY.exec(key) ?? []
    const fields = value === null ? null : JSON.parse(value)
    if (type === 'verification') this.#setVerification(name, fields)
    else if (fields === null) this.#remove(type, name)
    else if (type === 'connector') this.#putConnector(name, fields.properties)
    else if (type === 'skips') this.skips.set(name, fields.skips)
    else if (type === 'task') this.#taskConfigs.set(name, fields.properties)
    else if (type === 'commit') this.#commitTasks(name, fields.tasks)
    else if (type === 'target-state') this.#targetStates.set(name, fields['state.v2'] ?? fields.state)
    else if (type === 'tasks-fencing') {
      this.#taskCounts.set(name, fields['task-count'])
      const owner = this.connectors.get(name) ?? this.#earlyTasks.get(name)
      if (owner !== undefined) owner.isFenced = true
    } else if (type === 'restart-connector')
      this.onRestart({
        connector: name,
        includeTasks: fields['include-tasks'],
        onlyFailed: fields['only-failed'],
      })
    else if (type === 'restart-task')
      this.onRestart({ ...splitTaskKey(name), includeTasks: true, onlyFailed: false })
    this.onChange()
  }

  #setVerification(name: string, request: VerificationRequest | null): void {
    if (request === null) this.verifications.delete(name)
    else this.verifications.set(name, request)
    for (const listener of this.verificationListeners) listener()
  }

  #remove(type: string | undefined, name: string): void {
    if (type === 'task') this.#taskConfigs.delete(name)
    if (type === 'target-state') this.#targetStates.delete(name)
    if (type === 'skips') this.skips.delete(name)
    if (type !== 'connector') return
    this.connectors.delete(name)
    this.#earlyTasks.delete(name)
  }

  #putConnector(name: string, properties: Properties): void {
    if (Object.values(properties).some((value) => typeof value !== 'string'))
      properties = Object.fromEntries(
        Object.entries(properties).filter(([, value]) => typeof value === 'string'),
      )
    const stored = this.connectors.get(name)
    if (stored !== undefined) stored.properties = properties
    else
      this.connectors.set(name, {
        name,
        properties,
        tasks: [],
        isFenced: false,
        ...this.#earlyTasks.get(name),
      })
    this.#earlyTasks.delete(name)
  }

  #commitTasks(name: string, count: number): void {
    const configs = Array.from({ length: count }, (_, task) => this.#taskConfigs.get(taskKey(name, task)))
    // An incomplete set runs no task, until the connector has written a new one.
    const committed = { tasks: configs.every((one) => one !== undefined) ? configs : [], isFenced: false }
    const stored = this.connectors.get(name)
    if (stored === undefined) this.#earlyTasks.set(name, committed)
    else Object.assign(stored, committed)
  }
}
