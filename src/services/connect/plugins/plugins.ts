/** Finds plugins by the names that configs use. */

import type { Connector } from '../api/connector.ts'
import type { ConverterPlugin, PredicatePlugin, TransformPlugin } from '../api/transform.ts'
import { BUILT_IN_CONNECTORS } from '../connectors/built-in.ts'
import { jsonConverter } from '../converters/json.ts'
import { bytesConverter, headerConverter, numberConverters, stringConverter } from '../converters/simple.ts'
import { COMMUNITY_TRANSFORMS } from '../transforms/community.ts'
import { CONFLUENT_TRANSFORMS } from '../transforms/confluent.ts'
import { eventRouter } from '../transforms/debezium/event-router.ts'
import { NEW_RECORD_STATE_TRANSFORMS } from '../transforms/debezium/new-record-state.ts'
import { tableRouter } from '../transforms/debezium/table-router.ts'
import { timezoneConverter } from '../transforms/debezium/timezone.ts'
import { FIELD_TRANSFORMS } from '../transforms/fields.ts'
import { PREDICATES, RECORD_TRANSFORMS } from '../transforms/records.ts'
import { VALUE_TRANSFORMS } from '../transforms/values.ts'

interface PluginsByKind {
  readonly connector: Connector
  readonly converter: ConverterPlugin
  readonly transformation: TransformPlugin
  readonly predicate: PredicatePlugin
}

export type PluginKind = keyof PluginsByKind
export type AnyPlugin = PluginsByKind[PluginKind]

export interface PluginEntry {
  readonly type: AnyPlugin['type']
  readonly names: readonly [string, ...string[]]
  readonly version?: string | undefined
  load(): Promise<AnyPlugin>
}

export function entryOf(plugin: AnyPlugin): PluginEntry {
  return { type: plugin.type, names: [plugin.name], version: plugin.version, load: async () => plugin }
}

export function kindOf({ type }: PluginEntry): PluginKind {
  return type === 'source' || type === 'sink' ? 'connector' : type
}

const BUILT_IN: readonly PluginEntry[] = [
  ...BUILT_IN_CONNECTORS,
  ...[jsonConverter, stringConverter, bytesConverter, headerConverter, ...numberConverters].map(entryOf),
  {
    type: 'converter',
    names: ['io.confluent.connect.avro.AvroConverter'],
    load: async () => (await import('../converters/registry/avro.ts')).avroConverter,
  },
  {
    type: 'converter',
    names: ['io.confluent.connect.protobuf.ProtobufConverter'],
    load: async () => (await import('../converters/registry/protobuf.ts')).protobufConverter,
  },
  {
    type: 'converter',
    names: ['io.confluent.connect.json.JsonSchemaConverter'],
    load: async () => (await import('../converters/registry/json-schema.ts')).jsonSchemaConverter,
  },
  ...[
    ...FIELD_TRANSFORMS,
    ...VALUE_TRANSFORMS,
    ...RECORD_TRANSFORMS,
    ...CONFLUENT_TRANSFORMS,
    ...COMMUNITY_TRANSFORMS,
    ...NEW_RECORD_STATE_TRANSFORMS,
    eventRouter,
    tableRouter,
    timezoneConverter,
    ...PREDICATES,
  ].map(entryOf),
]

function shortNames(name: string): string[] {
  const simple = name.slice(name.lastIndexOf('.') + 1)
  return [simple, simple.replace(/(Connector|Converter)$/, '')]
}

export class Plugins {
  readonly entries: readonly PluginEntry[]

  /** A plugin of `external` replaces a built-in one of the same name. */
  constructor(external: readonly PluginEntry[] = []) {
    const isReplaced = ({ names }: PluginEntry): boolean => external.some((one) => one.names[0] === names[0])
    this.entries = [...external, ...BUILT_IN.filter((entry) => !isReplaced(entry))]
  }

  /** A short name must be unambiguous. */
  entry(name: string, kind?: PluginKind): PluginEntry | undefined {
    const entries = this.entries.filter((entry) => kind === undefined || kindOf(entry) === kind)
    const matches = entries.filter(({ names }) => names.flatMap(shortNames).includes(name))
    return (
      entries.find(({ names }) => names.includes(name)) ?? (matches.length === 1 ? matches[0] : undefined)
    )
  }

  async load<Kind extends PluginKind>(kind: Kind, name: string): Promise<PluginsByKind[Kind]> {
    const entry = this.entry(name, kind)
    if (entry !== undefined) return (await entry.load()) as PluginsByKind[Kind]
    const known = this.entries
      .filter((one) => kindOf(one) === kind)
      .map(({ names }) => shortNames(names[0])[0])
    throw new Error(
      `no ${kind} is called ${JSON.stringify(name)}. This worker has ${known.join(', ')}. A Java plugin needs Kafka's own worker, which also runs against Sluice`,
    )
  }
}
