/** Applies the config changes of `config alter` and `topic alter`, and reports those that lose records or have no effect. */

import { describeConfigLosses } from '../../admin-tools/impact/config-losses.ts'
import { orUnknown, withCounter } from '../../admin-tools/impact/record-counter.ts'
import type { ResourceConfigs } from '../../client/index.ts'
import {
  Admin,
  type Cluster,
  type ConfigChange,
  type ConfigEntry,
  changeConfigs,
  fetchRestartWarnings,
  ONCE,
  type PlannedReplication,
  type ResourceKind,
} from '../../client/internal.ts'
import { withoutUnits } from '../../common/config/units.ts'
import { MIN_ISR_CONFIG } from '../../common/reports/restart-impact.ts'
import { durationText } from '../../protocol/durations.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CommandWords, commandWords } from '../command-line.ts'
import type { ClusterFlags } from '../context.ts'
import { printResult, sizeText, warn } from '../output.ts'
import { confirmLosses, type PlanFlags, printUndo } from '../safeguards.ts'

export interface ChangeFlags extends ClusterFlags, PlanFlags {
  readonly set?: Record<string, string>
  readonly append?: Record<string, string>
  readonly subtract?: Record<string, string>
  readonly unset?: string[]
}

export function changesOf({ set, append = {}, subtract = {}, unset = [] }: ChangeFlags): ConfigChange[] {
  const pairs = { set: withoutUnits(set), append, subtract }
  return [
    ...(['set', 'append', 'subtract'] as const).flatMap((kind) =>
      Object.entries(pairs[kind]).map(([name, value]) => ({ kind, name, value })),
    ),
    ...unset.map((name) => ({ kind: 'delete' as const, name })),
  ]
}

/** Warns of the configs that Sluice stores but does not apply. Another Kafka implementation may apply them. */
export async function warnOfIneffective(
  terminal: Terminal,
  cluster: Cluster,
  type: ResourceKind,
  configs: Readonly<Record<string, string>>,
): Promise<void> {
  if (type === 'group' || Object.keys(configs).length === 0) return
  const { brokerConfigWarning, topicConfigWarning } = await import(
    '../../coordination/configs/unsupported-configs.ts'
  )
  const warningOf = type === 'broker' ? brokerConfigWarning : topicConfigWarning
  const warnings = Object.entries(configs).flatMap(([name, value]) => warningOf(name, value) ?? [])
  if (warnings.length === 0 || (await cluster.connection(null)).versionOf(describeHealth) === null) return
  for (const warning of warnings) warn(terminal, warning)
}

/** Warns of the topics whose writes stop while one replica is down. Null checks all topics. */
export async function warnOfRestarts(
  terminal: Terminal,
  cluster: Cluster,
  topics: readonly PlannedReplication[] | null,
): Promise<void> {
  for (const warning of await fetchRestartWarnings(cluster, topics)) warn(terminal, warning)
}

/** A number alone counts milliseconds or bytes. Below these, a retention most likely lacks its unit. */
const PLAUSIBLE_RETENTIONS = [
  { config: /^(log\.)?retention\.ms$/, min: 3_600_000, textOf: durationText, example: '7d' },
  { config: /^(log\.)?retention\.bytes$/, min: 1_000_000, textOf: sizeText, example: '10GB' },
]

/** `configs` are as the user wrote them. */
export function warnOfMissingUnits(terminal: Terminal, configs: Readonly<Record<string, string>> = {}): void {
  for (const [name, value] of Object.entries(configs)) {
    const rule = PLAUSIBLE_RETENTIONS.find(({ config }) => config.test(name))
    if (rule !== undefined && /^\d+$/.test(value) && Number(value) < rule.min)
      warn(
        terminal,
        `${name}=${value} means ${rule.textOf(Number(value))}; write a unit, as in ${rule.example}`,
      )
  }
}

/** Gives `configs` the values that the resource had of its own. `own` lacks those that it inherited. */
export function configUndo(
  type: ResourceKind,
  name: string,
  configs: readonly string[],
  own: Readonly<Record<string, string | null | undefined>>,
): CommandWords[] {
  const options = [...new Set(configs)].flatMap((config) => {
    const value = own[config]
    // A broker does not return a secret, so the old one cannot be set again.
    if (value === null) return []
    return value === undefined ? ['--unset', config] : ['--set', `${config}=${value}`]
  })
  if (options.length === 0) return []
  return [
    type === 'topic'
      ? commandWords('topic alter', [name], options)
      : commandWords('config alter', [name], ['-t', type, ...options]),
  ]
}

function ownSourceOf(type: ResourceKind, name: string): string {
  if (type !== 'broker') return type
  return name === '' ? 'dynamic default broker' : 'dynamic broker'
}

export async function alterConfigs(
  terminal: Terminal,
  cluster: Cluster,
  type: ResourceKind,
  name: string,
  flags: ChangeFlags,
): Promise<void> {
  const { brokerDefinition, groupDefinitions, topicDefinitions } = await import(
    '../../coordination/configs/definition.ts'
  )
  const definitionOf = (config: string) =>
    type === 'broker'
      ? brokerDefinition(config)
      : (type === 'topic' ? topicDefinitions : groupDefinitions).get(config)
  const subject = type === 'broker' && name === '' ? 'all brokers' : `${type} ${name}`

  // A broker accepts the deletion of any name, so a typo would leave the real config in place.
  for (const config of flags.unset ?? [])
    if (
      !definitionOf(config) &&
      !(await fetchConfigs(cluster, type, name)).some((entry) => entry.name === config)
    )
      throw new Error(`${subject} has no config named ${config}`)

  // A change that the broker refuses destroys nothing, and needs no question.
  const changes = changesOf(flags)
  await changeConfigs(cluster, type, name, changes, { validateOnly: true })
  warnOfMissingUnits(terminal, flags.set)
  const losses =
    type === 'group'
      ? []
      : await withCounter(cluster, (counter) => describeConfigLosses(counter, { type, name }, changes))
  const isConfirmed = await confirmLosses(terminal, flags, losses)
  const before = isConfirmed ? await orUnknown(cluster, fetchConfigs(cluster, type, name)) : null
  if (isConfirmed) await changeConfigs(cluster, type, name, changes)

  // A config that is not known here may hold a secret.
  const shown = changes.map((change) => ({
    operation: change.kind === 'delete' ? 'unset' : change.kind,
    name: change.name,
    value: change.kind !== 'delete' && definitionOf(change.name)?.sensitive === false ? change.value : null,
  }))
  const lines = shown.map(
    (one) => `  ${one.operation} ${one.name}${one.value === null ? '' : `=${one.value}`}`,
  )
  const headline = `${isConfirmed ? 'Updated' : 'Would update'} config for ${subject}`
  await printResult(terminal, flags.output, [headline, ...lines], {
    type,
    name,
    changes: shown,
    dryRun: flags.dryRun,
  })
  await warnOfIneffective(terminal, cluster, type, { ...flags.append, ...withoutUnits(flags.set) })
  if (isConfirmed && changes.some((change) => change.name === MIN_ISR_CONFIG))
    await warnOfRestarts(terminal, cluster, type === 'topic' ? [{ name }] : null)

  if (before === null) return
  const own = before
    .filter(({ source }) => source === ownSourceOf(type, name))
    .map((entry) => [entry.name, entry.value])
  printUndo(
    terminal,
    flags,
    configUndo(
      type,
      name,
      changes.map((change) => change.name),
      Object.fromEntries(own),
    ),
  )
}

export async function fetchConfigs(
  cluster: Cluster,
  type: ResourceKind,
  name: string,
): Promise<ConfigEntry[]> {
  const [{ configs }] = (await new Admin(cluster).describeConfigs([{ type, name }], ONCE)) as [
    ResourceConfigs,
  ]
  return Object.entries(configs).map(([key, { value, source, readOnly }]) => ({
    name: key,
    value,
    source,
    readOnly,
  }))
}
