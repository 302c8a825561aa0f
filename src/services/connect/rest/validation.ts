/** Validates a submitted connector config, and describes config definitions as the REST API does. */

import { abortable } from '../../../client/internal.ts'
import { keysOf } from '../../../common/config/keys.ts'
import { messageOf } from '../../../common/errors.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import { claimOf } from '../api/claims.ts'
import { ConfigError, type ConfigKey, type Properties } from '../api/index.ts'
import { type ConnectorConfig, type Inspection, inspectConnector } from '../config/connector-config.ts'
import { HIDDEN, STILL_HIDDEN, scrub } from '../config/secrets.ts'
import { secretsOf, withPluginContext } from '../runtime/plugin-context.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { findConflict, resolveStored } from './claims.ts'

const VALIDATION_TIMEOUT_MS = 20_000

async function connectorProblems(
  worker: WorkerContext,
  config: ConnectorConfig,
  warn: (key: string, message: string) => void,
): Promise<[string, string | undefined][]> {
  const { plugin, common } = config
  if (plugin.type === 'source' && config.source['exactly.once.support'] === 'required') {
    if (!worker.config.isExactlyOnce)
      return [['exactly.once.support', 'the worker needs exactly.once.source.support=enabled']]
    if (!plugin.supportsExactlyOnce?.(config.config))
      return [['exactly.once.support', 'the connector cannot provide it with this config']]
  }
  if (plugin.validate === undefined) return []

  const signal = timeoutSignal(worker.world.clock, VALIDATION_TIMEOUT_MS)
  const run = { signal, abandon: signal, log: worker.log.child({ connector: common.name }) }
  const connection = { ...worker.connections.admin, clientId: `connector-adminclient-${common.name}` }
  return await withPluginContext(worker, config, run, connection, async (context) =>
    Object.entries(
      (await abortable(Promise.resolve(plugin.validate?.(config.config, { ...context, warn })), signal)) ??
        {},
    ),
  ).catch((error: unknown) => [
    [
      error instanceof ConfigError ? error.key : 'connector.class',
      `the validation failed: ${messageOf(error)}`,
    ],
  ])
}

export async function validateConnector(worker: WorkerContext, submitted: Properties): Promise<Inspection> {
  // A plugin would try to log in with the placeholder, and report a wrong password.
  const hidden = Object.keys(submitted).find((key) => submitted[key]?.includes(HIDDEN))
  const resolved =
    hidden === undefined
      ? await worker.providers.resolve(submitted).catch((error: ConfigError) => error)
      : new ConfigError(hidden, STILL_HIDDEN)
  if (resolved instanceof Error) {
    const problems = new Map([[resolved.key, resolved.message.slice(resolved.key.length + 2)]])
    return { ...(await inspectConnector(submitted, worker)), config: null, problems }
  }

  const inspection = await inspectConnector(resolved.properties, worker)
  const { problems, config } = inspection
  const secrets = [...resolved.secrets, ...secretsOf(inspection).valuesIn(resolved.properties)]
  const warnings = new Map(inspection.warnings)
  const warn = (name: string, message: string): void => void warnings.set(name, scrub(message, secrets))
  for (const [name, problem] of config === null ? [] : await connectorProblems(worker, config, warn))
    if (problem !== undefined) problems.set(name, problem)

  if (config !== null && claimOf(config.plugin, resolved.properties) !== null) {
    const conflict = findConflict(worker, config.plugin, resolved.properties, await resolveStored(worker))
    if (conflict?.isStored) warn(conflict.key, conflict.message)
    else if (conflict) problems.set(conflict.key, conflict.message)
  }

  for (const [name, problem] of problems) problems.set(name, scrub(problem, secrets))
  return { ...inspection, warnings }
}

export function requireNoProblems({ problems }: Pick<Inspection, 'problems'>): void {
  if (problems.size === 0) return
  const lines = [...problems].map(([name, problem]) => `${name}: ${problem}`)
  throw new HttpError(
    400,
    `Connector configuration is invalid and contains the following ${lines.length} error(s):\n${lines.join('\n')}`,
  )
}

export function describeKey(name: string, key: ConfigKey, group: string | null = null, order = -1) {
  const preset = key.default === undefined || key.default === null ? null : String(key.default)
  return {
    name,
    type: key.type,
    required: key.default === undefined,
    default_value: preset && key.type === 'PASSWORD' ? HIDDEN : preset,
    importance: key.importance ?? 'MEDIUM',
    documentation: key.doc,
    group,
    width: 'NONE',
    display_name: name,
    dependents: [],
    order,
  }
}

export function describeValidation(pluginName: string, submitted: Properties, inspection: Inspection) {
  const { sections, problems, warnings } = inspection
  const shown = secretsOf(inspection).hideAll(submitted)
  const describeValue = (name: string, preset: string | null, choices: readonly string[] = []) => ({
    name,
    value: shown[name] ?? preset,
    recommended_values: choices,
    errors: problems.has(name) ? [`${name}: ${problems.get(name)}`] : [],
    visible: true,
  })
  const declared = sections.flatMap(({ prefix, group, definition }) =>
    keysOf(definition).map(([name, key], index) => {
      const described = describeKey(prefix + name, key, group, index + 1)
      return {
        definition: described,
        value: describeValue(prefix + name, described.default_value, key.choices),
      }
    }),
  )
  const undeclared = [...problems.keys()].filter((name) => !declared.some(({ value }) => value.name === name))
  return {
    name: pluginName,
    error_count: problems.size,
    ...(warnings.size > 0 && { warnings: [...warnings].map(([name, warning]) => `${name}: ${warning}`) }),
    groups: [...new Set(sections.map(({ group }) => group))],
    configs: [
      ...declared,
      ...undeclared.map((name) => ({ definition: null, value: describeValue(name, null) })),
    ],
  }
}
