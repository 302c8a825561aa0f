/** Reads and writes connectors. Kafka's worker returns passwords, so they are hidden here, and put back when a config returns. */

import { connectorPath } from '../../../admin-tools/connect-client.ts'
import { type SinkRecordPosition, skippableRecords } from '../../../admin-tools/connector-skip.ts'
import { overallState, type UnitStatus } from '../../../admin-tools/connector-state.ts'
import { sum } from '../../../admin-tools/partial-results.ts'
import type { ConsumerRecord } from '../../../client/index.ts'
import { HttpError } from '../../common/http/errors.ts'
import {
  defineConfig,
  HIDDEN,
  key,
  listedTopics,
  type ReportedFigures,
  Secrets,
  STILL_HIDDEN,
  scrub,
  type TopicFilter,
  topicFilterOf,
} from '../../connect/console-entry.ts'
import type {
  ConfigProblem,
  ConnectorConfig,
  ConnectorSummary,
  ConnectorView,
  PluginKey,
  RecordTrial,
  UnitState,
} from '../api/connect.ts'
import { SELECTS_PLUGIN } from '../api/constants.ts'
import { UnreachableServiceError } from '../errors.ts'
import type { CallConnect } from './connect-client.ts'

interface WireState extends UnitStatus {
  readonly worker_id: string
  readonly trace?: string
  readonly last_commit_age_ms?: number
  readonly figures?: ReportedFigures
  readonly problems?: readonly {
    readonly kind: string
    readonly message: string
    readonly record?: SinkRecordPosition
  }[]
}

interface WireStatus {
  readonly name: string
  readonly type: string
  readonly connector: WireState
  readonly tasks: readonly (WireState & { readonly id: number })[]
}

interface WireKey {
  readonly name: string
  readonly type: string
  readonly required: boolean
  readonly default_value: string | null
  readonly importance?: string
  readonly documentation: string | null
}

interface WireValidation {
  readonly configs: readonly {
    readonly definition: WireKey | null
    readonly value: {
      readonly name: string
      readonly errors: readonly string[]
      readonly recommended_values?: readonly string[]
    } | null
  }[]
}

export interface LinkedConnector extends ConnectorSummary {
  /** Those of its present config. */
  readonly topics: readonly string[]
  readonly usesTopic: TopicFilter
  /** It exists only for a sink. */
  readonly groupId: string
}

const REQUESTS_IN_FLIGHT_MAX = 8

/** In a path, a name of dots would resolve as another path. */
const NO_PLUGIN = /^\.{0,2}$/

/** By the worker's status. Kafka's worker has no such route. */
const REASONS_NOT_TRIED: Readonly<Record<number, string>> = {
  404: 'This Connect worker cannot do that.',
  413: "It exceeds the worker's max.request.body.size.",
}

const pluginPath = (name: string, part: string): string =>
  `/connector-plugins/${encodeURIComponent(name)}${part}`
const pluginOf = (config: ConnectorConfig): string => config['connector.class']?.trim() ?? ''

const rethrow =
  (hide: (text: string) => string) =>
  (error: HttpError): never => {
    throw error instanceof UnreachableServiceError ? error : new HttpError(error.status, hide(error.message))
  }

function keyOf(key: WireKey, choices: readonly string[] = []): PluginKey {
  return {
    name: key.name,
    type: key.type,
    isRequired: key.required,
    default: key.default_value,
    documentation: key.documentation ?? '',
    importance: key.importance ?? 'MEDIUM',
    choices,
  }
}

/** A capture has one task, so only the skipped records are added up. */
function figuresOf(
  units: readonly WireState[],
  showsRecords: boolean,
): NonNullable<ConnectorSummary['figures']> {
  const all = units.flatMap(({ figures }) => figures ?? [])
  const {
    delay_ms: delayMs,
    last_change_ms: lastChangeMs,
    retained_wal_bytes: retainedWalBytes,
    snapshot,
  } = all[0] ?? {}
  const [newest] = all.toSorted((a, b) => (b.last_skipped_ms ?? 0) - (a.last_skipped_ms ?? 0))
  return {
    skippedCount: sum(all.map((figures) => figures.skipped_records ?? 0)),
    lastSkippedMs: newest?.last_skipped_ms,
    lastSkipped: showsRecords ? newest?.last_skipped : undefined,
    lastChangeMs,
    delayMs,
    retainedWalBytes,
    snapshot,
  }
}

function summaryOf(
  { name, type, connector, tasks }: WireStatus,
  plugin: string,
  showsRecords: boolean,
  traceOf: (trace: string) => string | null,
): ConnectorSummary {
  const units = [...tasks, connector]
  const stateOf = ({
    state,
    worker_id: worker,
    trace,
    problems,
    last_commit_age_ms: lastCommitAgeMs,
  }: WireState): UnitState => ({
    state,
    worker,
    trace: trace ? traceOf(trace) : null,
    ...(showsRecords && problems && { skippable: skippableRecords({ problems }) }),
    ...(lastCommitAgeMs !== undefined && { lastCommitAgeMs }),
  })
  return {
    name,
    type,
    plugin,
    ...stateOf(connector),
    overall: overallState({ connector, tasks }),
    tasks: tasks.map((task) => ({ id: task.id, ...stateOf(task) })),
    ...(units.some(({ figures }) => figures) && { figures: figuresOf(units, showsRecords) }),
  }
}

export function untried(reason: string): RecordTrial {
  return { summary: `No record was tried. ${reason}`, problems: [] }
}

export class Connectors {
  readonly #call: CallConnect

  constructor(call: CallConnect) {
    this.#call = call
  }

  /** Without traces, which could quote a secret. */
  async list(showsProblems = false): Promise<ConnectorSummary[]> {
    return (await this.#fetchAll(showsProblems)).map(({ summary }) => summary)
  }

  async listLinked(showsProblems: boolean): Promise<LinkedConnector[]> {
    const all = await this.#fetchAll(showsProblems)
    const linked: LinkedConnector[] = []
    for (let start = 0; start < all.length; start += REQUESTS_IN_FLIGHT_MAX) {
      const some = all.slice(start, start + REQUESTS_IN_FLIGHT_MAX)
      linked.push(...(await Promise.all(some.map(({ summary, config }) => this.#link(summary, config)))))
    }
    return linked
  }

  async describe(name: string, showsTraces: boolean): Promise<ConnectorView> {
    const config = await this.#call<ConnectorConfig>('GET', connectorPath(name, '/config'))
    const [status, secrets] = await Promise.all([
      this.#call<WireStatus>('GET', connectorPath(name, '/status')),
      this.#secretsOf(config),
    ])
    const values = secrets.valuesIn(config)
    return {
      ...summaryOf(status, pluginOf(config), showsTraces, (trace) =>
        showsTraces ? scrub(trace, values) : null,
      ),
      config: secrets.hideAll(config),
    }
  }

  /** Only a validation reports the choices. A converter or a transform has none, and the console's login may lack the right. */
  async describePlugin(plugin: string): Promise<PluginKey[]> {
    const keys = await this.#keysOf(plugin)
    const validated = await this.keysFor({ 'connector.class': plugin }).catch(() => [])
    return keys.map((one) => validated.find(({ name }) => name === one.name) ?? one)
  }

  /** The worker gets only the keys that select plugins, and no name. So it finds the config invalid, and connects nowhere. */
  async keysFor(config: ConnectorConfig): Promise<PluginKey[]> {
    if (NO_PLUGIN.test(pluginOf(config))) return []
    const selectors = Object.entries(config).filter(([name]) => SELECTS_PLUGIN.test(name))
    // Kafka's worker refuses to validate a sink without topics.
    const body = { ...Object.fromEntries(selectors), topics: 'topic' }
    const { configs } = await this.#call<WireValidation>(
      'PUT',
      pluginPath(pluginOf(config), '/config/validate'),
      body,
    )
    return configs.flatMap(({ definition, value }) =>
      definition ? [keyOf(definition, value?.recommended_values)] : [],
    )
  }

  async validate(name: string, submitted: ConnectorConfig): Promise<ConfigProblem[]> {
    if (NO_PLUGIN.test(pluginOf(submitted))) return [{ key: 'connector.class', message: 'is required' }]
    const { config, hide } = await this.#withPasswords(name, submitted)
    const { configs } = await this.#call<WireValidation>(
      'PUT',
      pluginPath(pluginOf(config), '/config/validate'),
      config,
    ).catch(rethrow(hide))
    return configs.flatMap(({ value }) =>
      value === null
        ? []
        : value.errors.map((message) => ({
            key: value.name,
            message: hide(message).replace(`${value.name}: `, ''),
          })),
    )
  }

  async tryRecord(name: string, submitted: ConnectorConfig, sample: ConsumerRecord): Promise<RecordTrial> {
    if (NO_PLUGIN.test(pluginOf(submitted))) throw new HttpError(400, 'connector.class: is required.')
    const { config, hide } = await this.#withPasswords(name, submitted)
    const { topic, partition, offset, timestampMs } = sample
    const encode = (bytes: Buffer | null): string | null => bytes?.toString('base64') ?? null
    const headers = sample.headers.map((header) => ({ key: header.key, value: encode(header.value) }))
    const record = {
      topic,
      partition,
      offset,
      timestampMs,
      key: encode(sample.key),
      value: encode(sample.value),
      headers,
    }

    return await this.#call<Pick<RecordTrial, 'problems'>>(
      'PUT',
      pluginPath(pluginOf(config), '/config/try'),
      { config, record },
    ).then(
      ({ problems }) => ({
        summary: `Tried the converters and transforms on offset ${offset} of ${topic}-${partition}.`,
        problems,
      }),
      (error: HttpError) => untried(REASONS_NOT_TRIED[error.status] ?? hide(error.message)),
    )
  }

  async create(name: string, config: ConnectorConfig): Promise<void> {
    await this.#call('POST', '/connectors', { name, config: { ...config, name } })
  }

  async update(name: string, submitted: ConnectorConfig): Promise<void> {
    // The PUT alone would bring back a connector that was deleted during the edit.
    await this.#call('GET', connectorPath(name))
    const { config, hide } = await this.#withPasswords(name, submitted)
    await this.#call('PUT', connectorPath(name, '/config'), config).catch(rethrow(hide))
  }

  async #fetchAll(showsProblems: boolean): Promise<{ summary: ConnectorSummary; config: ConnectorConfig }[]> {
    type Expanded = Record<string, { status?: WireStatus; info?: { config: ConnectorConfig } }>
    const all = await this.#call<Expanded>('GET', '/connectors?expand=status&expand=info')
    const found = []
    for (const { status, info: { config } = { config: {} } } of Object.values(all)) {
      if (status === undefined) continue
      const problem = showsProblems ? await this.#problemOf(status, config) : undefined
      const summary = summaryOf(status, pluginOf(config), showsProblems, () => null)
      found.push({ summary: problem ? { ...summary, problem } : summary, config })
    }
    return found
  }

  /** That of a failed task comes first. Only Sluice's worker reports problems, and it has removed the secrets from them. */
  async #problemOf({ connector, tasks }: WireStatus, config: ConnectorConfig): Promise<string | undefined> {
    const troubled = [connector, ...tasks].filter(({ problems, trace }) => problems?.length || trace)
    const { problems: [first] = [], trace } =
      troubled.find(({ state }) => state === 'FAILED') ?? troubled[0] ?? {}
    if (first !== undefined || !trace) return first?.message
    return scrub(trace, (await this.#secretsOf(config)).valuesIn(config)).split(/\r?\n/, 1)[0]
  }

  async #link(summary: ConnectorSummary, config: ConnectorConfig): Promise<LinkedConnector> {
    const { name, type } = summary
    const groupId = config['consumer.override.group.id']?.trim() || `connect-${name}`
    const linked = { ...summary, groupId, usesTopic: topicFilterOf(type, config) }
    const listed = type === 'sink' ? listedTopics(config) : []
    if (listed.length > 0) return { ...linked, topics: listed }

    // A connector may just have been deleted, and Kafka's worker can have the tracking of topics switched off.
    type Topics = Record<string, { topics?: string[] }>
    const used = await this.#call<Topics>('GET', connectorPath(name, '/topics')).catch(() => null)
    return { ...linked, topics: used?.[name]?.topics?.filter(linked.usesTopic) ?? [] }
  }

  async #keysOf(plugin: string): Promise<PluginKey[]> {
    return (await this.#call<WireKey[]>('GET', pluginPath(plugin, '/config'))).map((one) => keyOf(one))
  }

  /** `hide` removes those passwords from the worker's messages. */
  async #withPasswords(name: string, submitted: ConnectorConfig) {
    const isHidden = Object.values(submitted).some((value) => value.includes(HIDDEN))
    const stored: ConnectorConfig = isHidden
      ? await this.#call<ConnectorConfig>('GET', connectorPath(name, '/config'))
      : {}
    const secrets = isHidden ? await this.#secretsOf(stored) : new Secrets([])
    // Sluice's worker hides the passwords itself, and puts them back by the same rule.
    const [lost] = secrets.findLost(submitted, stored).keys()
    if (lost !== undefined) throw new HttpError(400, `${lost}: ${STILL_HIDDEN}.`)

    const config: ConnectorConfig = { ...secrets.restore(submitted, stored), name }
    return { config, hide: (text: string) => scrub(text, secrets.valuesIn(stored)) }
  }

  async #secretsOf(config: ConnectorConfig): Promise<Secrets> {
    // Without its plugin, nothing says which of a config's keys are passwords.
    const passwords = await this.#keysOf(pluginOf(config)).then(
      (keys) => keys.filter(({ type }) => type === 'PASSWORD').map(({ name }) => name),
      (error: HttpError) =>
        error.status === 502
          ? Promise.reject(error)
          : Object.keys(config).filter((name) => !['name', 'connector.class'].includes(name)),
    )
    return new Secrets([
      ['', defineConfig(Object.fromEntries(passwords.map((name) => [name, key.password({ doc: '' })])))],
    ])
  }
}
