/** The parts of the shell that need no server: its prompt, history, completion and printers. */
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterAll, describe, expect, it } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { complete } from '../../../src/services/sql/client/completion.ts'
import { LiveRows } from '../../../src/services/sql/client/live-rows.ts'
import { sectionsOf } from '../../../src/services/sql/client/sections.ts'
import { History } from '../../../src/services/sql/shell/history.ts'
import { Prompt } from '../../../src/services/sql/shell/prompt.ts'
import { livePrinter, tablePrinter } from '../../../src/services/sql/shell/row-printers.ts'
import { sectionLines, sqlTable } from '../../../src/services/sql/shell/tables.ts'
import { startVirtual } from '../virtual.ts'

const directory = temporaryDirectory('sql-terminal-')
const pathOf = (name: string) => join(directory.path, name)
const columns = ['K', 'N'].map((name) => ({ name, isNumeric: false }))
const vocabulary = {
  sources: [
    { name: 'ORDERS', columns: [{ name: 'AMOUNT' }, { name: 'am I' }, { name: 'FROM' }] },
    { name: 'OTHER', columns: [{ name: 'AMBER' }, { name: 'ab`\x1b' }] },
  ],
  functions: ['UCASE'],
  queries: [{ id: 'CTAS_T_1' }],
}

afterAll(() => directory.remove())

describe('a table', () => {
  it('that is live is redrawn over its last frame when it has changed, within the screen', async () => {
    await using virtual = await startVirtual()
    const [frames, printed] = [[], []]
    const screen = { clock: virtual.clock, rows: 6, write: (text) => frames.push(text) }
    const printer = livePrinter(
      { columns, keyColumns: [0], isPush: true },
      async (lines) => printed.push(...lines),
      screen,
    )

    await printer.add([{ columns: ['a', '1'] }, { columns: ['b', '1'] }])
    await virtual.pass(1_000)
    await printer.add([{ columns: ['c', '1'] }])
    await virtual.pass(1_000)
    await printer.add([{ columns: ['a', '2'] }, { columns: ['b', null], tombstone: true }])
    await printer.end()
    await virtual.pass(1_000)

    expect(frames).toEqual([
      '\x1b[?7lK | N\n- | -\na | 1\nb | 1\n(2 rows, after 2 changes)\n\x1b[?7h',
      '\r\x1b[5A\x1b[J\x1b[?7lK | N\n- | -\nb | 1\nc | 1\n(the last 2 rows, after 3 changes)\n\x1b[?7h',
      '\r\x1b[5A\x1b[J',
    ])
    expect(printed).toEqual(['K | N', '- | -', 'a | 2', 'c | 1', '(2 rows, after 5 changes)'])
  })

  it('without a key keeps its latest rows', () => {
    const live = new LiveRows({ keyColumns: null }, 2)
    const states = ['a', 'a', 'b'].map((cell) => {
      live.add({ cells: [cell], isTombstone: cell === 'b' })
      return [live.entries.map(([, { cells }]) => cells).join(), live.isPartial]
    })
    expect(states).toEqual([
      ['a', false],
      ['a,a', false],
      ['a,b', true],
    ])
  })

  it('of a pull query is printed in pages of 1,000 rows, with one header', async () => {
    const counts = []
    const printer = tablePrinter({ columns, isPush: false }, async (lines) => counts.push(lines.length))
    for (const count of [999, 1, 1]) await printer.add(Array(count).fill({ columns: ['a', null] }))
    await printer.end()
    expect(counts).toEqual([1_002, 1, 1])
  })

  it('aligns wide and combining characters, and does not pad to a very long cell', () => {
    expect(
      sqlTable(columns).lines(
        [
          ['日本', '1'],
          ['e\u0301', '2'],
        ],
        true,
      ),
    ).toEqual(['K    | N', '---- | -', '日本 | 1', 'e\u0301    | 2'])
    expect(
      sqlTable(columns)
        .lines(
          [
            ['x'.repeat(99), '1'],
            ['', '2'],
          ],
          false,
        )
        .map((line) => line.indexOf('|')),
    ).toEqual([100, 81])
  })
})

it('shows each kind of response as text', async () => {
  const recorded = readFileSync(new URL('entities.snapshot.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const { queryDescription } = recorded.find((entity) => entity.queryDescription)
  const [source] = recorded.find((entity) => entity.sourceDescriptions).sourceDescriptions
  const tasks = [
    { id: 0, state: 'FAILED', worker_id: 'w', trace: 'Error\n\tat task\n' },
    { id: 1, state: 'RUNNING', worker_id: 'w' },
  ]
  const troubled = {
    queryErrors: [{ timestamp: 0, errorMessage: 'two\n  lines' }],
    processingLog: [{ timestamp: 9e15, message: 'skipped' }],
    tasks: [null, -1].map((streamTimeMs) => ({ id: '0_0', role: 'standby', lag: 0, streamTimeMs })),
    topology: '',
  }
  const entities = [
    ...recorded,
    { '@type': 'queryDescription', queryDescription: { ...queryDescription, ...troubled } },
    { '@type': 'sourceDescription', sourceDescription: { ...source, windowType: 'SESSION' } },
    { '@type': 'source_descriptions', sourceDescriptions: [] },
    { '@type': 'terminate_query', queryId: 'Q' },
    { '@type': 'connector_info', info: { name: 'c' } },
    { '@type': 'drop_connector', connectorName: 'c' },
    { '@type': 'warning_entity', message: 'Connector c does not exist' },
    {
      '@type': 'connector_description',
      connectorClass: 'File',
      topics: ['a', 'b'],
      status: { name: 'c', type: 'sink', connector: { state: 'FAILED', trace: 'Error' }, tasks },
    },
    { '@type': 'connector_list', connectors: [{ name: 'c', type: 'sink', className: 'File' }] },
    {
      '@type': 'connector_plugins_list',
      connectorsPlugins: [{ className: 'File', type: 'sink', version: '1' }],
    },
    { '@type': 'function_names', functions: [{ name: 'ABS', type: 'SCALAR', category: 'Numbers' }] },
    { '@type': 'assert_schema', subject: null, id: 1, exists: false },
    { '@type': 'assert_schema', subject: 's', id: 1, exists: true },
    { '@type': 'later' },
  ]
  const texts = entities.map(
    (entity) => `# ${entity['@type']}\n${sectionsOf(entity).flatMap(sectionLines).join('\n')}\n`,
  )
  await expect(texts.join('\n')).toMatchFileSnapshot('sections.snapshot.txt')
})

it('reads statements over lines, completes, recalls, and discards at Ctrl-C', async () => {
  const [input, history] = [new PassThrough(), new History(null, expect.unreachable)]
  const prompt = new Prompt({ input, output: new PassThrough().resume() }, history)
  prompt.vocabulary = vocabulary
  const type = async (...keys: string[]) => {
    const reading = prompt.read()
    for (const key of keys) await new Promise((resolve) => input.write(key, () => setImmediate(resolve)))
    return reading
  }

  const statement = await type('DROP\r', 'oops', '\x03', "select ';' -- ;\r", 'from ord', '\t', ';\r')
  expect(statement).toBe("select ';' -- ;\nfrom orders;\n")
  history.add(statement)
  expect(await type('\x1b[A', '\r')).toBe("select ';' from orders;\n")
  expect(await type('SELECT UC', '\t', ' `ab', '\t', "` ';\r", "';\r")).toBe("SELECT UCASE `ab` ';\n';\n")
  expect(await type("SELECT ';'\r", ';\r')).toBe("SELECT ';'\n;\n")
  expect(await type('spool off\r')).toBe('spool off\n')
  expect(await type('\x04')).toBeNull()
  expect(await prompt.read()).toBeNull()
})

describe('the history', () => {
  it('is private, and has no passwords or repetitions', () => {
    writeFileSync(pathOf('history'), 'SHOW TABLES;\n', { mode: 0o644 })
    const history = new History(pathOf('history'), expect.unreachable)
    const secrets = [
      "create sink connector c\nwith (pw='x');",
      "DEFINE a='x';",
      "SET 'ssl.key.password'='x';",
    ]
    for (const text of [...secrets, '-- nothing', "SELECT '\n';", 'SHOW\n TOPICS;', 'SHOW TOPICS;'])
      history.add(text)
    expect(readFileSync(pathOf('history'), 'utf8')).toBe('SHOW TABLES;\nSHOW TOPICS;\n')
    expect([statSync(pathOf('history')).mode & 0o777, history.entries.length]).toEqual([0o600, 5])
  })

  it.each([
    [2_000, 2_000],
    [2_001, 1_000],
  ])('of %i lines recalls the last 1,000, and keeps %i', (count, kept) => {
    writeFileSync(pathOf('long'), Array.from({ length: count }, (_, n) => `${n + 1}\n`).join(''))
    const { entries } = new History(pathOf('long'), expect.unreachable)
    expect([entries[0], entries.length, readFileSync(pathOf('long'), 'utf8').match(/\n/g).length]).toEqual([
      `${count}`,
      1_000,
      kept,
    ])
  })

  it('warns once if it cannot be stored', () => {
    const warnings = []
    new History(directory.path, (message) => warnings.push(message)).add('SHOW TABLES;')
    expect(warnings).toEqual([`The history is not saved in ${directory.path}: it is not a regular file`])
  })
})

it.each([
  ['SELECT am| FROM orders', ['AMOUNT', '`am I`']],
  ['SELECT am|; SELECT * FROM orders', ['AMOUNT', '`am I`', 'AMBER']],
  ['SELECT o.fr| FROM orders o', ['`FROM`']],
  ['SELECT `ab|', ['`ab``\x1b`']],
  ['SELECT * FROM o|', ['ORDERS', 'OTHER']],
  ['PRINT orders FROM beg|', ['BEGINNING']],
  ['SELECT uc|', ['UCASE']],
  ['/* a */ un|', ['UNDEFINE', 'UNSET']],
  ['SHOW t|', ['TABLES', 'TOPICS', 'TYPES']],
  ['LIST a|', ['ALL']],
  ['SELECT * FROM orders EMIT |', ['CHANGES', 'FINAL']],
  ['DESCRIBE FUNCTION |', ['UCASE']],
  ['DESCRIBE |', ['ORDERS', 'OTHER', 'CONNECTOR', 'FUNCTION', 'STREAMS', 'TABLES']],
  ['EXPLAIN |', ['CTAS_T_1', 'CREATE', 'SELECT']],
  ['SHOW TABLES; terminate |', ['CTAS_T_1', 'ALL']],
  ['SHOW TABLES; terminate c|', ['CTAS_T_1']],
  ["SELECT 'am|", []],
])('completes %s', (text, options) => {
  expect(complete(text.replace('|', ''), text.indexOf('|'), vocabulary).options).toEqual(options)
})
