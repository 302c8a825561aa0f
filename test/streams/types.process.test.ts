/** Compiles uses of the DSL, one per line, and checks which lines the compiler refuses. */
import { expect, it } from 'vitest'
import { checkTypes } from '../support/compiler.ts'

const HEADER = `import { defineTopic, StreamsBuilder, serializers, windows } from 'sluice/streams'
const topic = <Key,>() => defineTopic('t', { key: serializers.json<Key>(), value: serializers.json<{ id: number }>() })
const [byName, byId] = [topic<string>(), topic<number>()]
const builder = new StreamsBuilder()
const [stream, table] = [builder.stream(byName), builder.table(byName)]
const [joiner, within] = [() => 1, { withinMs: 1 }]
const windowed = stream.groupByKey().windowedBy(windows.tumbling({ sizeMs: 1 })).count()`

/** Each compiles with its first argument in place of `$`, and not with its second. */
const CASES = [
  ...[
    'stream.join(builder.table($), joiner)',
    'stream.leftJoin(builder.table($), joiner)',
    'stream.join(builder.stream($), joiner, within)',
    'stream.nonNull().leftJoin(builder.stream($).nonNull(), joiner, within)',
    'stream.outerJoin(builder.stream($), joiner, within)',
    'stream.joinGlobal(builder.globalTable($), (key) => key, joiner)',
    'table.join(builder.table($), joiner)',
    'table.leftJoin(builder.table($), joiner)',
    'table.outerJoin(builder.table($), joiner)',
    'stream.groupByKey().cogroup(joiner).cogroup(builder.stream($).groupByKey(), joiner)',
    'stream.merge(builder.stream($))',
    'stream.to($)',
  ].map((code) => [code, 'byName', 'byId']),
  ['table.joinOnForeignKey(builder.table($), ({ id }) => id, joiner)', 'byId', 'byName'],
  ['stream.nonNull().selectKey((_, { id }) => id).join(builder.table($), joiner)', 'byId', 'byName'],
  ['windowed.join($, joiner)', 'windowed', 'table'],
  ['stream.$(table, (_, row) => row.id)', 'join', 'leftJoin'],
  ['$.mapValues((value) => value.id)', 'stream.nonNull()', 'stream'],
]

it('refuses mismatched keys and unchecked nulls, and accepts the same code without them', () => {
  const [right, wrong] = [1, 2].map((index) => CASES.map((one) => one[0].replace('$', one[index])))
  const lines = [...HEADER.split('\n'), ...right, ...wrong]
  const { stdout } = checkTypes({ cases: lines.join(';\n') })
  const refused = [...stdout.matchAll(/^cases\.mts\((\d+),/gm)].map(([, line]) => lines[Number(line) - 1])
  expect([...new Set(refused)]).toEqual(wrong)
})
