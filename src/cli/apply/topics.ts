/** The `topics` of a cluster file. It never moves replicas, and leaves internal topics and the services' topics alone. */

import { describeConfigLosses } from '../../admin-tools/impact/config-losses.ts'
import { describeTopicDeletion } from '../../admin-tools/impact/losses.ts'
import { serviceOfTopic } from '../../admin-tools/service-state.ts'
import { describeGrowth } from '../../admin-tools/topics/changes.ts'
import { ClientError, type ConfigAlteration, type NewPartitions, type NewTopic } from '../../client/index.ts'
import {
  Admin,
  type Cluster,
  describeTopics,
  existingOnly,
  fetchCreationWarnings,
  listReassignments,
  type PlannedReplication,
} from '../../client/internal.ts'
import { resolveUnit, unitProblem } from '../../common/config/units.ts'
import { MIN_ISR_CONFIG } from '../../common/reports/restart-impact.ts'
import { type ConfigDefinition, topicDefinitions } from '../../coordination/configs/definition.ts'
import { canonicalText, parseConfigValue } from '../../coordination/configs/parse-value.ts'
import {
  isInternalTopic,
  normalizeTopicName,
  topicNameProblem,
} from '../../coordination/metadata/topic-name.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import {
  configUndo,
  warnOfIneffective,
  warnOfMissingUnits,
  warnOfRestarts,
} from '../cluster/config-changes.ts'
import { warn } from '../output.ts'
import { REPLICA_CONFIGS } from '../topics/throttle-configs.ts'
import { duplicateGuard, type FileValue, suggestionFor } from './file-value.ts'
import { type BatchCall, batchItem, type Change, type Planning, type Section, type Step } from './section.ts'

type Configs = Readonly<Record<string, string>>

interface WantedTopic {
  readonly source: FileValue
  readonly name: string
  readonly partitions: number | undefined
  readonly replicationFactor: number | undefined
  readonly configs: Configs
}

interface ExistingTopic {
  readonly partitions: number
  readonly replicationFactor: number
}

function isManaged(name: string): boolean {
  return !isInternalTopic(name) && serviceOfTopic(name) === null
}

/** Returns the value as the broker will describe it, so that `7d` equals `604800000`. */
function readConfig(definition: ConfigDefinition, value: FileValue): string {
  const { name, type } = definition
  const items = type === 'LIST' ? value.list() : [value]
  const written = items.map((item) => item.numberText()).join(',')
  const text = resolveUnit(name, written)
  const parsed = parseConfigValue(definition, text)
  if (!parsed.ok) value.fail(unitProblem(name, text) ?? parsed.problem)
  return canonicalText(definition, text)
}

function readConfigs(configs: FileValue | undefined): Configs {
  const pairs = (configs?.pairs() ?? []).map(([name, value]) => {
    const definition = topicDefinitions.get(name)
    if (definition !== undefined) return [name, readConfig(definition, value)]

    // Another Kafka implementation may know it, so without a likely typo the broker decides.
    const suggestion = suggestionFor(name, [...topicDefinitions.keys()])
    if (suggestion !== null) value.fail(`${JSON.stringify(name)} is not a topic config; ${suggestion}`)
    return [name, value.numberText()]
  })
  return Object.fromEntries(pairs)
}

function readTopics(entries: FileValue, { terminal, scope }: Planning): WantedTopic[] {
  const checkUnique = duplicateGuard()
  return entries.each((source) => {
    const fields = source.fields(['name', 'partitions', 'replicationFactor', 'replicas', 'configs'])
    if (fields.replicationFactor) fields.replicas?.fail('a topic takes either replicationFactor or replicas')
    const name = fields.name?.text() ?? source.fail('a topic needs a name')
    const problem = topicNameProblem(name)
    if (problem !== undefined) source.fail(problem)
    // More partitions or another cleanup.policy would lose the state that such a topic holds.
    if (!isManaged(name))
      source.fail(
        `topic ${name} belongs to ${serviceOfTopic(name) ?? 'the brokers'}; remove it from the file`,
      )
    const note = /[._]/.test(name) ? '; "." and "_" count as the same' : ''
    checkUnique(normalizeTopicName(name), source, `topic ${name} is listed twice${note}`)
    scope.check(source, name)

    const configs = readConfigs(fields.configs)
    for (const [config, value] of fields.configs?.pairs() ?? [])
      if (config.startsWith('retention.')) warnOfMissingUnits(terminal, { [config]: value.numberText() })
    return {
      source,
      name,
      partitions: fields.partitions?.count(),
      replicationFactor: (fields.replicationFactor ?? fields.replicas)?.count(),
      configs,
    }
  })
}

/** During a reassignment, a partition has its old and its new replicas. Returns the final counts, by topic. */
async function fetchTargetFactors(cluster: Cluster): Promise<[string, number][]> {
  const topics = await listReassignments(cluster).catch((error: unknown) => {
    // Managing topics must not need rights on the cluster.
    if (error instanceof ClientError && error.code === 'CLUSTER_AUTHORIZATION_FAILED') return []
    throw error
  })
  return topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ partitionIndex }) => partitionIndex === 0)
      .map(({ replicas, removingReplicas }): [string, number] => [
        name,
        replicas.length - removingReplicas.length,
      ]),
  )
}

/** A topic's replication factor is that of its partition 0. */
async function fetchTopics(cluster: Cluster): Promise<Map<string, ExistingTopic>> {
  // A reassignment may start or complete between two requests.
  const before = await fetchTargetFactors(cluster)
  const topics = await describeTopics(cluster, null)
  const targets = new Map([...before, ...(await fetchTargetFactors(cluster))])

  return new Map(
    topics.map(({ name, partitions }) => {
      const first = partitions.find(({ partitionIndex }) => partitionIndex === 0)
      const replicationFactor = targets.get(name ?? '') ?? first?.replicaNodes.length ?? 0
      return [name ?? '', { partitions: partitions.length, replicationFactor }]
    }),
  )
}

/** By topic, the configs that are set on it. */
async function fetchConfigs(admin: Admin, names: readonly string[]): Promise<Map<string, Configs>> {
  const resources = names.map((name) => ({ type: 'topic' as const, name }))
  const described = await existingOnly(admin.describeConfigs(resources))
  return new Map(
    described.map(({ name, configs }) => {
      const own = Object.entries(configs).flatMap(([key, { source, value }]) =>
        // A reassignment sets and removes its own throttle.
        source === 'topic' && value !== null && !REPLICA_CONFIGS.includes(key) ? [[key, value]] : [],
      )
      return [name, Object.fromEntries(own)]
    }),
  )
}

function changeOf(action: Change['action'], name: string, detail: string | null): Change {
  return { action, kind: 'topic', name, detail }
}

function newTopicOf({ name, partitions = -1, replicationFactor = -1, configs }: WantedTopic): NewTopic {
  return { name, partitions, replicationFactor, configs }
}

/** A retry after a lost response finds the topic. */
const create: BatchCall<NewTopic> = (admin, topics, options) =>
  admin.createTopics(topics, { ...options, ifNotExists: true })
const addPartitions: BatchCall<NewPartitions> = (admin, totals, options) =>
  admin.createPartitions(totals, options)
const alter: BatchCall<ConfigAlteration> = (admin, alterations, options) =>
  admin.alterConfigs(alterations, options)

function planCreation(wanted: WantedTopic): Step {
  const { source, name, partitions, replicationFactor, configs } = wanted
  const details = Object.entries({ partitions, replicationFactor, ...configs })
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key}=${value}`)
  return {
    changes: [changeOf('create', name, details.join(', ') || null)],
    ...batchItem(source, create, newTopicOf(wanted)),
  }
}

function planLayout(wanted: WantedTopic, existing: ExistingTopic): Step[] {
  const { source, name, partitions = existing.partitions } = wanted
  const { replicationFactor = existing.replicationFactor } = wanted
  if (replicationFactor !== existing.replicationFactor)
    source.report(
      `topic ${name} has the replication factor ${existing.replicationFactor}, and apply does not move replicas; correct the file, or first run: sluice topic alter ${name} --replication-factor ${replicationFactor}`,
    )
  if (partitions < existing.partitions)
    source.report(
      `topic ${name} has ${existing.partitions} partitions, and a topic cannot shrink to ${partitions}; correct the file`,
    )
  if (partitions <= existing.partitions) return []

  return [
    {
      changes: [changeOf('update', name, `partitions: ${existing.partitions} -> ${partitions}`)],
      describeLosses: (counter) => describeGrowth(counter, name),
      ...batchItem(source, addPartitions, { topic: name, count: partitions }),
    },
  ]
}

/** The broker's default is not known here. */
function defaultMayRemoveRecords(config: string, value: string): boolean {
  if (config === 'remote.storage.enable') return value === 'true'
  return ['cleanup.policy', 'retention.ms', 'retention.bytes'].includes(config)
}

/** The unlisted configs that `--prune` resets. Records must not go because a file omits a line. */
function configsToReset(terminal: Terminal, { name, configs }: WantedTopic, own: Configs): string[] {
  const unlisted = Object.entries(own).filter(([config]) => !Object.hasOwn(configs, config))
  return unlisted.flatMap(([config, value]) => {
    if (!defaultMayRemoveRecords(config, value)) return [config]
    warn(
      terminal,
      `topic ${name} keeps ${config}=${value}, because the default could remove records; write the value that you want in the file`,
    )
    return []
  })
}

function planConfigs(wanted: WantedTopic, existing: Configs, { terminal, flags }: Planning): Step[] {
  const { source, name, configs } = wanted
  const set = Object.entries(configs).filter(([config, value]) => existing[config] !== value)
  const unset = flags.prune ? configsToReset(terminal, wanted, existing) : []
  const changed = [...set.map(([config]) => config), ...unset]
  if (changed.length === 0) return []

  const detailOf = (config: string): string =>
    `${config}: ${existing[config] ?? 'default'} -> ${configs[config] ?? 'default'}`
  const alteration = { type: 'topic' as const, name, set: Object.fromEntries(set), delete: unset }
  return [
    {
      changes: changed.map((config) => changeOf('update', name, detailOf(config))),
      describeLosses: (counter) =>
        describeConfigLosses(counter, { type: 'topic', name }, [
          ...set.map(([config, value]) => ({ kind: 'set' as const, name: config, value })),
          ...unset.map((config) => ({ kind: 'delete' as const, name: config })),
        ]),
      undo: configUndo('topic', name, changed, existing),
      ...batchItem(source, alter, alteration),
    },
  ]
}

function planDeletion(admin: Admin, name: string): Step {
  return {
    changes: [changeOf('delete', name, 'with all its records')],
    describeLosses: (counter) => describeTopicDeletion(counter, [name]),
    run: () => admin.deleteTopics([name]),
  }
}

/** Warns of the topics that the plan leaves without a spare replica. Those that it does not change were warned of before. */
async function warnOfPlannedReplication(
  wanted: readonly WantedTopic[],
  existing: ReadonlyMap<string, Configs>,
  { terminal, cluster, flags }: Planning,
): Promise<void> {
  const created = wanted.filter(({ name }) => !existing.has(name)).map(newTopicOf)
  for (const warning of await fetchCreationWarnings(cluster, created)) warn(terminal, warning)

  const altered = wanted.flatMap(({ name, configs }): PlannedReplication[] => {
    const own = existing.get(name)
    const minIsr = configs[MIN_ISR_CONFIG]
    if (own === undefined || own[MIN_ISR_CONFIG] === minIsr) return []
    if (minIsr !== undefined) return [{ name, minIsr: Number(minIsr) }]
    return flags.prune ? [{ name, minIsr: 'inherited' }] : []
  })
  await warnOfRestarts(terminal, cluster, altered)
}

async function planTopics(entries: FileValue, planning: Planning): Promise<Step[]> {
  const { terminal, cluster, flags, scope } = planning
  const admin = new Admin(cluster)
  const wanted = readTopics(entries, planning)
  const listed = new Set(wanted.map(({ name }) => name))
  const existing = await fetchTopics(cluster)
  const configs = await fetchConfigs(
    admin,
    [...listed].filter((name) => existing.has(name)),
  )

  const steps: Step[] = []
  for (const topic of wanted) {
    const layout = existing.get(topic.name)
    const current = configs.get(topic.name)
    if (layout === undefined || current === undefined) steps.push(planCreation(topic))
    else steps.push(...planLayout(topic, layout), ...planConfigs(topic, current, planning))
  }

  // The broker's validation reports the unknown ones.
  const known = wanted
    .flatMap((topic) => Object.entries(topic.configs))
    .filter(([name]) => topicDefinitions.has(name))
  await warnOfIneffective(terminal, cluster, 'topic', Object.fromEntries(known))
  await warnOfPlannedReplication(wanted, configs, planning)

  const unlisted = [...existing.keys()].filter(
    (name) => isManaged(name) && scope.includes(name) && !listed.has(name),
  )
  return flags.prune ? [...steps, ...unlisted.map((name) => planDeletion(admin, name))] : steps
}

/** Spares a number or a boolean the quotes that YAML would put around its text. */
function plainValue(text: string): string | number | boolean {
  if (text === 'true' || text === 'false') return text === 'true'
  return /^(0|-?[1-9]\d{0,14})$/.test(text) ? Number(text) : text
}

async function exportTopics(cluster: Cluster): Promise<object[]> {
  const topics = await fetchTopics(cluster)
  const configs = await fetchConfigs(new Admin(cluster), [...topics.keys()].filter(isManaged))
  return [...configs].map(([name, own]) => {
    const pairs = Object.entries(own).map(([key, value]) => [key, plainValue(value)])
    return { name, ...topics.get(name), ...(pairs.length > 0 && { configs: Object.fromEntries(pairs) }) }
  })
}

export const topicSection: Section = { plan: planTopics, export: exportTopics }
