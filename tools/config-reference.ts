/** Writes the manual's tables of configs from their entries: `node tools/config-reference.ts`. */
import { readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type ConfigDefinition, type ConfigKey, keysOf } from '../src/common/config/keys.ts'
import { brokerDefinition, topicDefinitions } from '../src/coordination/configs/definition.ts'
import { defaultTextOf, type Entry } from '../src/coordination/configs/entries/entry.ts'
import {
  brokerEntriesBySubject,
  supportedGroupConfigs,
  supportedTopicConfigs,
} from '../src/coordination/configs/supported-configs.ts'
import { refusedConfigs, unsupportedDynamicProblem } from '../src/coordination/configs/unsupported-configs.ts'
import { LISTENER_TLS_CONFIG, SERVER_CONFIG } from '../src/services/common/http/server-config.ts'
import { REGISTRY_CLIENT_CONFIG } from '../src/services/common/registry-client.ts'
import { BOOTSTRAP_CONFIG } from '../src/services/common/service.ts'
import { CONSUMER_CONFIG, PRODUCER_CONFIG } from '../src/services/connect/config/client-configs.ts'
import {
  COMMON_CONFIG,
  SINK_CONFIG,
  SOURCE_CONFIG,
  STAGE_CONFIG,
  TOPIC_GROUP_CONFIG,
} from '../src/services/connect/config/common-configs.ts'
import { PROVIDERS_CONFIG } from '../src/services/connect/config/providers.ts'
import { WORKER_CONFIG } from '../src/services/connect/config/worker-config.ts'
import { FLOW_CONFIG } from '../src/services/connect/mirror/flow-config.ts'
import { kindOf, type PluginKind, Plugins } from '../src/services/connect/plugins/plugins.ts'
import { CONSOLE_CONFIG, MASK_CONFIG } from '../src/services/console/config.ts'
import { REGISTRY_CONFIG } from '../src/services/registry/config.ts'
import { REST_CONFIG } from '../src/services/rest/config.ts'
import { SESSION_CONFIG } from '../src/services/sql/catalog/config.ts'
import { SQL_CONFIG } from '../src/services/sql/server/config.ts'

/** The content between `<!-- generated: NAME -->` and `<!-- end -->`, by name. */
type Sections = Record<string, string>
/** A definition, with the prefix of its keys if it has one. */
type Part = ConfigDefinition | [prefix: string, ConfigDefinition]

const code = (text: string): string => `\`${text}\``
const codes = (texts: readonly string[]): string => texts.map(code).join(', ')
const byName = <Row extends readonly [string, unknown]>(rows: Iterable<Row>): Row[] =>
  [...rows].sort(([a], [b]) => (a < b ? -1 : 1))

/** A plugin's texts are plain, so Markdown must not take their `*`, `$` and `<` for markup. */
function escaped(text: string): string {
  const outsideCode = text.replace(/`[^`]*`|[*$<]/g, (match) => (match.length > 1 ? match : `\\${match}`))
  return outsideCode.replaceAll('|', '\\|')
}

function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map(escaped).join(' | ')} |\n`)
    .join('')
}

function kafkaDefault(entry: Entry): string {
  const text = entry.ownDefault ?? defaultTextOf(entry)
  return entry.defaultText ?? (text ? code(text) : '')
}

function dynamicScope(name: string): string {
  const update = brokerDefinition(name)?.update ?? 'read-only'
  return update === 'read-only' || unsupportedDynamicProblem([[name, 'value']]) ? 'no' : update
}

function brokerSections(): Sections {
  const subjects = Object.entries(brokerEntriesBySubject).map(([subject, entries]) => {
    const rows = byName(Object.entries(entries)).map(([name, entry]) => [
      code(name),
      kafkaDefault(entry),
      dynamicScope(name),
      entry.doc,
    ])
    return `### ${subject}\n\n${table(['Config', 'Default', 'Dynamic', 'Meaning'], rows)}`
  })
  const synonymsOf = (name: string): string[] =>
    topicDefinitions.get(name)?.synonyms.map((one) => one.name) ?? []
  return {
    refused: table(
      ['Config', 'If it were ignored'],
      [...refusedConfigs].map(([name, reason]) => [code(name), reason]),
    ),
    broker: subjects.join('\n'),
    topic: table(
      ['Config', 'Default', 'Broker configs', 'Meaning'],
      byName(supportedTopicConfigs).map(([name, entry]) => [
        code(name),
        kafkaDefault(entry),
        codes(synonymsOf(name)),
        entry.doc,
      ]),
    ),
    group: table(
      ['Config', 'Default', 'Meaning'],
      byName(supportedGroupConfigs).map(([name, entry]) => [code(name), kafkaDefault(entry), entry.doc]),
    ),
  }
}

function keyRow(
  prefix: string,
  name: string,
  { default: preset, doc, choices, aliases = [] }: ConfigKey,
): string[] {
  const text = String(preset ?? '')
  const meaning = [
    doc,
    choices && `Values: ${codes(choices.filter(Boolean))}.`,
    aliases.length > 0 && `Also named ${codes(aliases.map((alias) => prefix + alias))}.`,
  ]
  return [
    code(prefix + name),
    preset === undefined ? 'required' : text && code(text),
    meaning.filter(Boolean).join(' '),
  ]
}

/** The keys of the parts in one table, and their refused keys in another. */
function tablesOf(...parts: readonly Part[]): string {
  const rows: string[][] = []
  const refused: string[][] = []
  for (const part of parts) {
    const [prefix, definition] = Array.isArray(part) ? part : ['', part]
    for (const [name, entry] of keysOf(definition)) rows.push(keyRow(prefix, name, entry))
    for (const [names, doc] of Object.entries(definition.families ?? {}))
      rows.push([codes(names.split(', ').map((name) => prefix + name)), '', doc])
    for (const [name, { reason, allowed = [] }] of Object.entries(definition.unsupported ?? {}))
      refused.push([code(prefix + name), codes(allowed.filter(Boolean)), reason])
  }

  const keys = rows.length > 0 ? table(['Config', 'Default', 'Meaning'], rows) : 'It has no configs.\n'
  return refused.length > 0
    ? `${keys}\n${table(['Refused config', 'Unless it is', 'Reason'], refused)}`
    : keys
}

function serviceSections(): Sections {
  return {
    all: tablesOf(SERVER_CONFIG, REGISTRY_CLIENT_CONFIG),
    tls: tablesOf(LISTENER_TLS_CONFIG),
    registry: tablesOf(['kafkastore.', BOOTSTRAP_CONFIG], REGISTRY_CONFIG),
    rest: tablesOf(BOOTSTRAP_CONFIG, REST_CONFIG),
    worker: tablesOf(BOOTSTRAP_CONFIG, WORKER_CONFIG, PROVIDERS_CONFIG),
    'worker-clients': tablesOf(['producer.', PRODUCER_CONFIG], ['consumer.', CONSUMER_CONFIG]),
    mirror: tablesOf(FLOW_CONFIG),
    sql: tablesOf(BOOTSTRAP_CONFIG, SQL_CONFIG),
    'sql-properties': tablesOf(SESSION_CONFIG),
    console: tablesOf(['kafka.', BOOTSTRAP_CONFIG], CONSOLE_CONFIG, ['mask.RULE.', MASK_CONFIG]),
  }
}

/** Lists the plugins with the same configs together, such as a transform's `$Key` and `$Value`. */
async function pluginTables(kind: PluginKind): Promise<Map<string, string[]>> {
  const namesByTables = new Map<string, string[]>()
  for (const entry of new Plugins().entries.filter((one) => kindOf(one) === kind))
    namesByTables.getOrInsert(tablesOf((await entry.load()).config), []).push(...entry.names)
  return namesByTables
}

const simpleName = (name: string): string => name.slice(name.lastIndexOf('.') + 1)

async function pluginList(kind: PluginKind): Promise<string> {
  const sections = [...(await pluginTables(kind))].map(([tables, names]) => {
    const heading = [...new Set(names.map((name) => simpleName(name).replace(/\$(Key|Value)$/, '')))].join(
      ', ',
    )
    return [heading, `### ${heading}\n\n${codes(names)}\n\n${tables}`] as const
  })
  return byName(sections)
    .map(([, section]) => section)
    .join('\n')
}

/** A connector's section has the name of its class, so a new connector fails until the page has one. */
async function connectorSections(): Promise<Sections> {
  const connectors = [...(await pluginTables('connector'))].map(([tables, names]) => [
    simpleName(names[0]),
    `\`connector.class\`: ${codes(names)}\n\n${tables}`,
  ])
  return {
    all: tablesOf(COMMON_CONFIG, ['transforms.ALIAS.', STAGE_CONFIG]),
    sinks: tablesOf(SINK_CONFIG),
    sources: tablesOf(SOURCE_CONFIG, ['topic.creation.GROUP.', TOPIC_GROUP_CONFIG]),
    ...Object.fromEntries(connectors),
    converters: await pluginList('converter'),
    transforms: await pluginList('transformation'),
    predicates: await pluginList('predicate'),
  }
}

const PAGES: Record<string, () => Sections | Promise<Sections>> = {
  'configuration.md': brokerSections,
  'service-configs.md': serviceSections,
  'connector-configs.md': connectorSections,
}

export const PAGE_NAMES = Object.keys(PAGES)

export async function configPage(name: string): Promise<{ path: string; stored: string; current: string }> {
  const path = resolve(import.meta.dirname, '../docs/reference', name)
  const stored = readFileSync(path, 'utf8')
  let current = stored
  for (const [section, content] of Object.entries(await PAGES[name]())) {
    const between = new RegExp(`(?<=<!-- generated: ${section} -->\n).*?(?=<!-- end -->)`, 's')
    if (!between.test(current)) throw new Error(`${name} lacks <!-- generated: ${section} -->`)
    current = current.replace(between, () => `\n${content}\n`)
  }
  return { path, stored, current }
}

if (import.meta.main)
  for (const name of PAGE_NAMES) {
    const { path, current } = await configPage(name)
    writeFileSync(path, current)
  }
