/** The configs that Sluice applies. Each has one entry, in `entries`. */
import { defaultTextOf, type Entries, type Entry } from './entries/entry.ts'
import { kafkaGroupEntries, ownGroupEntries } from './entries/group-level.ts'
import { groupEntries } from './entries/groups.ts'
import { networkEntries } from './entries/network.ts'
import { nodeEntries } from './entries/node.ts'
import { objectStoreEntries } from './entries/object-store.ts'
import { producerEntries } from './entries/producers.ts'
import { replicationEntries } from './entries/replication.ts'
import { securityEntries } from './entries/security.ts'
import { shareGroupEntries } from './entries/share-groups.ts'
import { storageEntries } from './entries/storage.ts'
import { kafkaTopicEntries, ownTopicEntries, topicDefaultEntries } from './entries/topic-level.ts'

/** By their headings in the manual. Those that provide the default of a topic config are listed with that config. */
export const brokerEntriesBySubject: Readonly<Record<string, Entries>> = {
  'Node, quorum and monitoring': nodeEntries,
  'Listeners, fetches and quotas': networkEntries,
  'Topics, logs and disks': storageEntries,
  'Replication and the balancer': replicationEntries,
  'Producers and transactions': producerEntries,
  'Groups and offsets': groupEntries,
  'Share groups': shareGroupEntries,
  'Object store, backups and tiering': objectStoreEntries,
  Security: securityEntries,
}

function byName(...all: readonly Entries[]): ReadonlyMap<string, Entry> {
  return new Map(all.flatMap((entries) => Object.entries(entries)))
}

export const supportedBrokerConfigs = byName(...Object.values(brokerEntriesBySubject), topicDefaultEntries)
export const supportedTopicConfigs = byName(kafkaTopicEntries, ownTopicEntries)
export const supportedGroupConfigs = byName(kafkaGroupEntries, ownGroupEntries)

/** For a config that is read from the static configs, before there is any metadata. Throws if it has no default. */
export function staticDefault(name: string): string {
  const entry = supportedBrokerConfigs.get(name)
  const value = entry && (entry.ownDefault ?? defaultTextOf(entry))
  if (typeof value !== 'string') throw new Error(`The broker config ${name} has no default`)
  return value
}

/** The prefix of the configs that can be set per listener, and for SASL also per mechanism. */
const LISTENER_PREFIX =
  /^listener\.name\.[^.]+\.((?=ssl\.|max\.connection(s|\.creation\.rate)$)|([^.]+\.)??(?=sasl\.|connections\.max\.reauth\.ms$))/

export function isSupportedBrokerConfig(name: string): boolean {
  return supportedBrokerConfigs.has(name.replace(LISTENER_PREFIX, '')) || name.startsWith('config.providers.')
}

/** As in Kafka, only the stores of a listener can change at run time, and only with the listener's prefix. */
export function isTlsStoreConfig(name: string): boolean {
  return /^ssl\.(keystore\.|truststore\.|key\.password)/.test(name) && supportedBrokerConfigs.has(name)
}

export function isReconfigurableTlsConfig(name: string): boolean {
  return isTlsStoreConfig(/^listener\.name\.[^.]+\.(.+)$/.exec(name)?.[1] ?? '')
}
