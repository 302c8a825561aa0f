/** The `connectors` of a cluster file. The worker resolves their placeholders, so a secret is in neither the file nor the config topic. */

import { ConnectError, connectorPath } from '../../admin-tools/connect-client.ts'
import { ConnectorSecrets, HIDDEN, scrub } from '../../admin-tools/connector-secrets.ts'
import type { Cluster } from '../../client/internal.ts'
import { messageOf } from '../../common/errors.ts'
import type { CallConnect } from '../connector/connect-client.ts'
import { warn } from '../output.ts'
import { checkNewName, duplicateGuard, type FileValue } from './file-value.ts'
import { isLikelySecret } from './likely-secrets.ts'
import type { Change, Exporting, Planning, Section, Step } from './section.ts'
import { openWorker } from './services.ts'

type Config = Readonly<Record<string, string>>

interface WantedConnector {
  readonly source: FileValue
  readonly name: string
  readonly config: Config
  /** It never applies to an existing connector, so that a run does not undo an operator's pause. */
  readonly initialState: string
}

interface StoredConnector {
  readonly info: { readonly config: Config }
  readonly status?: { readonly connector: { readonly state: string } }
}

interface Validation {
  readonly warnings?: readonly string[]
  readonly configs: readonly {
    readonly value: { readonly name: string; readonly errors: readonly string[] } | null
  }[]
}

const IDLE_STATES = ['paused', 'stopped']
const CLASS = 'connector.class'
const PLACEHOLDER_ADVICE = `write a placeholder of one of the worker's config.providers, such as \${file:PATH:KEY}`

function pluginPath(config: Config): string {
  return `/connector-plugins/${encodeURIComponent(config[CLASS]?.trim() ?? '')}/config`
}

function changeOf(action: Change['action'], name: string, detail: string): Change {
  return { action, kind: 'connector', name, detail }
}

function reportAt({ source }: WantedConnector, key: string, message: string): void {
  const place = source.require('config').get(key) ?? source
  place.report(message)
}

function readConnectors(entries: FileValue): WantedConnector[] {
  const checkUnique = duplicateGuard()
  return entries.each((source) => {
    const fields = source.fields(['name', 'initialState', 'config'])
    const initialState = fields.initialState?.choice(['running', ...IDLE_STATES]) ?? 'running'
    const name = source.require('name').name()
    // A URL collapses dots, and the worker trims a name.
    if (/^\.\.?$/.test(name) || name !== name.trim())
      source.fail(`${JSON.stringify(name)} cannot name a connector`)
    checkUnique(name, source, `connector ${name} is listed twice`)

    const given = source.require('config')
    given.require(CLASS).name()
    const pairs = given.pairs().map(([key, value]) => {
      // The rest of such a key is a value, which could be a password.
      if (value.isEmpty && /[:=]/.test(key))
        value.fail('write a colon and a space between a key and its value')
      return [
        key,
        value
          .list()
          .map((item) => item.text())
          .join(','),
      ]
    })
    const config: Config = { name, ...Object.fromEntries(pairs) }
    if (config.name !== name) given.require('name').fail(`connector ${name} has another name in its config`)
    return { source, name, config, initialState }
  })
}

async function fetchConnectors(call: CallConnect): Promise<Map<string, StoredConnector>> {
  const all: Record<string, StoredConnector> = JSON.parse(
    await call('GET', '/connectors?expand=info&expand=status'),
  )
  return new Map(Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Kafka's worker returns passwords, and only the plugin knows which keys they are. `isSecret` selects more keys of `config`. */
async function fetchSecrets(
  call: CallConnect,
  config: Config,
  isSecret: (key: string, value: string) => boolean,
): Promise<ConnectorSecrets> {
  const keys: { name: string; type: string }[] = JSON.parse(await call('GET', pluginPath(config)))
  return new ConnectorSecrets([
    ...keys.filter(({ type }) => type === 'PASSWORD').map(({ name }) => name),
    ...Object.entries(config).flatMap(([key, value]) => (isSecret(key, value) ? [key] : [])),
  ])
}

/** `[hidden]`, which an export has, keeps a stored secret. It must not send that secret to another host. */
function secretProblems(secrets: ConnectorSecrets, config: Config, stored: Config): [string, string][] {
  const lost = secrets.findLost(config, stored)
  return Object.entries(config).flatMap(([key, value]): [string, string][] => {
    if (secrets.hide(key, value) !== value) return [[key, 'has a secret, which must not be in the file']]
    if (lost.get(key) === 'not-stored') return [[key, `has ${HIDDEN}, but the worker has no such value`]]
    return lost.has(key) ? [[key, `cannot stay ${HIDDEN} when an address changes`]] : []
  })
}

/** It quotes no stored value, which could be a secret under a name that does not suggest one. */
function differences({ name, config }: WantedConnector, stored: Config): Change[] {
  return Object.keys({ ...config, ...stored })
    .filter((key) => config[key] !== stored[key])
    .map((key) => {
      const value = config[key]
      if (value === undefined) return changeOf('update', name, `${key} is removed`)
      return changeOf('update', name, isLikelySecret(key, value) ? `${key} is set` : `${key}=${value}`)
    })
}

async function planConnector(
  call: CallConnect,
  wanted: WantedConnector,
  existing: Config | undefined,
): Promise<Step[]> {
  const { source, name, config, initialState } = wanted
  const startsIdle = existing === undefined && IDLE_STATES.includes(initialState)
  const stored = existing ?? {}
  if (existing === undefined) source.attempt(() => checkNewName(name))

  const secrets = await fetchSecrets(call, config, (_key, value) => value === HIDDEN)
  const problems = secretProblems(secrets, config, stored)
  for (const [key, problem] of problems) reportAt(wanted, key, `${key} ${problem}; ${PLACEHOLDER_ADVICE}`)
  const changes = existing
    ? differences(wanted, secrets.hideAll(stored))
    : [changeOf('create', name, `${CLASS}=${config[CLASS]}${startsIdle ? `, ${initialState}` : ''}`)]
  if (problems.length > 0 || changes.length === 0) return []

  const hide = (text: string): string => scrub(text, secrets.valuesIn(stored))
  const restored = secrets.restore(config, stored)
  const send = (method: 'PUT' | 'POST', path: string, body: object): Promise<string> =>
    call(method, path, JSON.stringify(body)).catch((error: unknown) => {
      throw new ConnectError(
        error instanceof ConnectError ? error.status : null,
        `connector ${name}: ${hide(messageOf(error))}`,
      )
    })
  const validation: Validation = JSON.parse(await send('PUT', `${pluginPath(config)}/validate`, restored))
  for (const { name: key, errors } of validation.configs.flatMap(({ value }) => value ?? []))
    for (const error of errors) reportAt(wanted, key, `connector ${name}: ${hide(error)}`)

  const warnings = (validation.warnings ?? []).map((warning) => `connector ${name}: ${hide(warning)}`)
  if (existing && secrets.changesAddress(config, stored))
    warnings.push(
      `connector ${name} gets another address or class, and continues from the offsets that it has`,
    )

  const run = (): Promise<string> =>
    startsIdle
      ? send('POST', '/connectors', { name, config, initial_state: initialState.toUpperCase() })
      : send('PUT', connectorPath(name, '/config'), restored)
  return [{ changes, warnings, run }]
}

async function planConnectors(entries: FileValue, planning: Planning): Promise<Step[]> {
  const wanted = readConnectors(entries)
  for (const { source, name } of wanted) planning.scope.check(source, name)
  const call = await openWorker(planning, planning.cluster)
  const existing = await fetchConnectors(call)

  const steps: Step[] = []
  for (const one of wanted)
    try {
      steps.push(...(await planConnector(call, one, existing.get(one.name)?.info.config)))
    } catch (error) {
      if (!(error instanceof ConnectError && (error.status === 400 || error.status === 404))) throw error
      one.source.reportError(error)
    }
  if (!planning.flags.prune) return steps

  const listed = new Set(wanted.map(({ name }) => name))
  for (const name of existing.keys())
    if (planning.scope.includes(name) && !listed.has(name))
      steps.push({
        changes: [changeOf('delete', name, 'its offsets are kept')],
        run: () => call('DELETE', connectorPath(name)),
      })
  return steps
}

async function exportConnectors(cluster: Cluster, exporting: Exporting): Promise<object[]> {
  const call = await openWorker(exporting, cluster)
  const entries: object[] = []
  for (const [name, { info, status }] of await fetchConnectors(call)) {
    const { name: _, ...stored } = info.config
    const config = (await fetchSecrets(call, stored, isLikelySecret)).hideAll(stored)
    if (Object.values(config).some((value) => value.includes(HIDDEN)))
      warn(
        exporting.terminal,
        `connector ${name} has a secret, which is exported as ${HIDDEN}; ${PLACEHOLDER_ADVICE}`,
      )
    const initialState = IDLE_STATES.find((state) => state === status?.connector.state.toLowerCase())
    entries.push({ name, ...(initialState && { initialState }), config })
  }
  return entries
}

export const connectorSection: Section = { plan: planConnectors, export: exportConnectors }
