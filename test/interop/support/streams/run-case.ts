/** Runs a generated case on `TestDriver`. It mirrors StreamsOracle.java. */
import {
  defineTopic,
  StreamsBuilder,
  serializers,
  stores,
  TestDriver,
  windows,
} from '../../../../src/streams/index.ts'

const topic = (name: string) => defineTopic(name, { key: serializers.string, value: serializers.string })
const mix = (...parts) =>
  String(
    [...parts.map(String).join('')].reduce(
      (hash, character) => (hash * 31 + character.charCodeAt(0)) % 9_973,
      7,
    ),
  )
const pick = (limit: number, ...parts) => Number(mix(...parts)) % limit
const keyOf = (...parts) => (pick(7, ...parts) === 0 ? null : `k${pick(3, ...parts)}`)
const valueFrom = (...parts) => (pick(7, ...parts) === 0 ? null : mix(...parts))
const join = (a, b) => mix(a, b)
const add = (_key, value, total) => mix(total, value)
const addReversed = (_key, value, total) => mix(value, total)
const cogroup = (grouped, second) => grouped.cogroup(add).cogroup(second.groupByKey(), addReversed)
const method = (variant: string, suffix = '') =>
  variant === 'inner' ? `join${suffix}` : `${variant}Join${suffix}`

function windowed({ from, second, variant, store, numbers: [size, advanceMs, graceMs] }) {
  const [kind, how] = variant.split('-')
  const chosen = windows[kind]({ sizeMs: size, gapMs: size, advanceMs, graceMs })
  const grouped = from.groupByKey().windowedBy(chosen)
  const merging = { merge: (_key, a, b) => mix(a, b) }
  const table = {
    count: () => grouped.count(),
    reduce: () => grouped.reduce(join),
    aggregate: () => grouped.aggregate(() => '0', add, merging),
    cogroup: () => cogroup(grouped, second).aggregate(() => '0', merging),
  }[how]()
  const results = store === 'final' ? table.suppress({ until: 'window-closes' }) : table
  return results.toStream().map(({ key, startMs, endMs }, value) => [key, `${startMs}-${endMs}:${value}`])
}

function processed({ from, id, numbers: [intervalMs] }) {
  const latest = stores.keyValue(`processor${id}`)
  const factory = (context) => {
    const store = context.store(latest)
    context.schedule(intervalMs, 'stream-time', () => {
      for (const { key, value } of store.range()) context.forward({ key, value })
    })
    return {
      process({ key, value, timestampMs }) {
        const previous = store.get(String(key))
        store.put(String(key), value)
        context.forward({ key, value: previous, timestampMs: timestampMs + 1 })
      },
    }
  }
  return from.repartition().process(factory, { stores: [latest] })
}

const OPERATORS = {
  stream: ({ builder, id }) => builder.stream(topic(`in${id}`)),
  table: ({ builder, id, options }) => builder.table(topic(`in${id}`), options),
  global: ({ builder, id }) => builder.globalTable(topic(`in${id}`)),
  'stream.filter': ({ from, id, variant }) =>
    from[variant === 'not' ? 'filterNot' : 'filter']((key, value) => pick(3, id, key, value) > 0),
  'stream.mapValues': ({ from, id }) => from.mapValues((value, key) => valueFrom(id, key, value)),
  'stream.flatMapValues': ({ from, id }) =>
    from.flatMapValues((value) => [valueFrom(id, value), mix(value)].slice(0, pick(3, value))),
  'stream.selectKey': ({ from, id }) => from.selectKey((_key, value) => keyOf(id, value)),
  'stream.map': ({ from, id }) => from.map((key, value) => [keyOf(id, value), valueFrom(key, value)]),
  'stream.flatMap': ({ from, id }) =>
    from.flatMap((key, value) =>
      [
        [keyOf(id, value), value],
        [key, mix(value)],
      ].slice(0, pick(3, value)),
    ),
  'stream.split': ({ from, variant }) =>
    from.split({ 1: (_key, value) => pick(3, value) === 0, 2: (key, value) => pick(2, key, value) === 0 })[
      variant === '0' ? 'other' : variant
    ],
  'stream.merge': ({ from, second }) => from.merge(second),
  'stream.repartition': ({ from }) => from.repartition(),
  'stream.process': processed,
  'stream.toTable': ({ from, options }) => from.toTable(options),
  'stream.aggregate'({ from, second, id, variant, options, numbers: [byKey] }) {
    // Kafka Streams has no null group, and `groupByKey` has none either.
    const grouped = (byKey ? from : from.selectKey((_key, value) => keyOf(id, value))).groupByKey()
    if (variant === 'count') return grouped.count(options).mapValues((count) => String(count))
    if (variant === 'reduce') return grouped.reduce((a, b) => valueFrom(a, b), options)
    return variant === 'aggregate'
      ? grouped.aggregate(() => null, add, options)
      : cogroup(grouped, second).aggregate(() => null, options)
  },
  'stream.window': windowed,
  'stream.joinStream': ({ from, second, variant, numbers: [beforeMs, afterMs, graceMs] }) =>
    from[method(variant)](second, join, { beforeMs, afterMs, graceMs }),
  'stream.joinTable': ({ from, second, variant }) => from[method(variant)](second, join),
  'stream.joinGlobal': ({ from, second, variant }) =>
    from[method(variant, 'Global')](second, (_key, value) => keyOf(value), join),
  'table.toStream': ({ from }) => from.toStream(),
  'table.filter': ({ from, id, options }) =>
    from.filter((key, value) => pick(3, id, key, value) > 0, options),
  'table.mapValues': ({ from, id, options }) => from.mapValues((value, key) => mix(id, key, value), options),
  'table.suppress': ({ from, variant, numbers: [forMs] }) =>
    from.suppress({ forMs, maxRows: variant === 'bounded' ? 2 : undefined }).toStream(),
  'table.aggregate'({ from, id, variant, options }) {
    // A null value leaves the row out, as a null group does in Kafka Streams.
    const grouped = from.groupBy((_key, value) => {
      const group = keyOf(id, value)
      return [group, group === null ? null : valueFrom(value)]
    })
    if (variant === 'count') return grouped.count(options).mapValues((count) => String(count))
    return variant === 'reduce'
      ? grouped.reduce(join, (a, b) => valueFrom(b, a), options)
      : grouped.aggregate(() => '0', add, addReversed, options)
  },
  'table.join': ({ from, second, variant, options }) => from[method(variant)](second, join, options),
  'table.joinOnForeignKey': ({ from, second, id, variant, options }) =>
    from[method(variant, 'OnForeignKey')](second, (value) => keyOf(id, value), join, options),
}

/** Returns one line per input, with what each node emitted. */
export function runCase({ steps, inputs }): string[] {
  const builder = new StreamsBuilder()
  const nodes = []
  for (const [id, step] of steps.entries()) {
    const [operator, first, second, variant, store, ...numbers] = step.split(' ')
    const options =
      { named: { name: `store${id}` }, versioned: { name: `store${id}`, historyMs: 30 } }[store] ?? {}
    nodes.push(
      OPERATORS[operator]({
        builder,
        id,
        from: nodes[first],
        second: nodes[second],
        variant,
        store,
        options,
        numbers: numbers.map(Number),
      }),
    )
  }
  for (const [id, node] of nodes.entries()) (node.toStream?.() ?? node).to?.(topic(`out${id}`))
  const topology = builder.build()
  // In Kafka Streams, a record that is dropped on its way releases no held result. Sluice's own tests cover that difference.
  for (const { node } of topology.graph.sources.values()) node.setsTime = true
  const driver = new TestDriver(topology)
  return inputs.map((input) => {
    const [, source, key, value, timestampMs] = input
      .split(' ')
      .map((word) => (word === 'null' ? null : word))
    driver.pipe(topic(`in${source}`), { key, value, timestampMs: Number(timestampMs) })
    return nodes
      .flatMap((_node, id) =>
        driver
          .read(topic(`out${id}`))
          .map((record) => `${id}:${record.key}=${record.value}@${record.timestampMs}`),
      )
      .join(' ')
  })
}
