/** Says which of the topics that a connector has ever used belong to its present config. A worker lists them all, as Kafka's does. */
import type { Properties } from '../api/index.ts'
import { Filters, listOf } from '../connectors/cdc/common/filters.ts'
import { TopicPattern } from './patterns.ts'

export type TopicFilter = (topic: string) => boolean

const ANY_TOPIC: TopicFilter = () => true

function entriesOf(list = ''): string[] {
  return list.match(/[^,\s]+/g) ?? []
}

/** The topics that a sink's config lists. */
export function listedTopics(config: Properties): string[] {
  return [...new Set(entriesOf(config.topics))]
}

function sinkFilter(config: Properties): TopicFilter {
  const listed = listedTopics(config)
  if (listed.length > 0) return (topic) => listed.includes(topic)
  const pattern = new TopicPattern(config['topics.regex']?.trim() || '.*')
  return (topic) => pattern.test(topic)
}

/** A table's topic is `PREFIX.NAMESPACE.TABLE`, with an underscore for each character that a topic cannot have. */
function captureFilter(config: Properties, namespace: 'schema' | 'database'): TopicFilter {
  const prefix = config['topic.prefix']?.trim()
  const lists = ['table', namespace].map((kind) => listOf(config, `${kind}.include.list`)).join()
  const namesOtherCharacters = /[^\w.,\s\\*+?|()[\]{}^$-]|\w[ $]\w/.test(lists)
  if (!prefix || namesOtherCharacters) return ANY_TOPIC

  const filters = new Filters(config, namespace)
  return (topic) => {
    // The heartbeats' topic ends with the prefix.
    if (!topic.startsWith(`${prefix}.`)) return topic.endsWith(prefix)
    const [first = '', ...rest] = topic.slice(prefix.length + 1).split('.')
    return rest.length === 0 || filters.hasTable({ namespace: first, name: rest.join('.') })
  }
}

function jdbcFilter(config: Properties): TopicFilter {
  const prefix = config['topic.prefix']?.trim() ?? ''
  if (config.query?.trim()) return (topic) => topic === prefix
  const names = entriesOf(config['table.whitelist']?.replace(/["`]/g, '').toLowerCase())
  const hasOnlyNames =
    names.length > 0 && names.every((name) => /^[\w.-]+$/.test(name)) && !config['table.include.list']
  const isListed = (table: string): boolean =>
    names.some((name) => name === table || name.endsWith(`.${table}`))
  return (topic) =>
    topic.startsWith(prefix) && (!hasOnlyNames || isListed(topic.slice(prefix.length).toLowerCase()))
}

/** By the short name of the plugin. */
const SOURCE_FILTERS = new Map<string, (config: Properties) => TopicFilter>([
  ['Postgres', (config) => captureFilter(config, 'schema')],
  ['MySql', (config) => captureFilter(config, 'database')],
  ['MariaDb', (config) => captureFilter(config, 'database')],
  ['JdbcSource', jdbcFilter],
  ['FileStreamSource', (config) => (topic) => topic === config.topic?.trim()],
  ['Datagen', (config) => (topic) => topic === config['kafka.topic']?.trim()],
])

function sourceFilter(config: Properties): TopicFilter {
  const mayRename = Object.entries(config).some(
    ([name, value]) =>
      name.startsWith('transforms.') && /rout|topic/i.test(name.endsWith('.type') ? value : name),
  )
  const plugin = config['connector.class']?.trim().replace(/^.*\.|Connector$/g, '') ?? ''
  const filter = mayRename ? undefined : SOURCE_FILTERS.get(plugin)?.(config)
  const deadLetters = config['errors.deadletterqueue.topic.name']?.trim()
  return filter ? (topic) => topic === deadLetters || filter(topic) : ANY_TOPIC
}

/** It accepts every topic if the config does not show where records go, as with a transform that routes them. */
export function topicFilterOf(type: string, config: Properties): TopicFilter {
  const hasPlaceholders = Object.entries(config).some(
    ([name, value]) => /topic|list$|^query$/.test(name) && value.includes('${'),
  )
  try {
    return hasPlaceholders ? ANY_TOPIC : type === 'sink' ? sinkFilter(config) : sourceFilter(config)
  } catch {
    // Kafka's worker accepts expressions that ours cannot compile.
    return ANY_TOPIC
  }
}
