/** The file source across rotations and restarts, and the file sink. */
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { testSink, testSource } from '../../../../src/services/connect/api/index.ts'
import { LineReader } from '../../../../src/services/connect/connectors/file/line-reader.ts'
import { fileSink } from '../../../../src/services/connect/connectors/file/sink.ts'
import { fileSource } from '../../../../src/services/connect/connectors/file/source.ts'
import { testDirectory } from '../../../support/test-directory.ts'
import { recordingLog, TestClock } from '../test-clock.ts'

function setUp(content) {
  const directory = testDirectory()
  const file = join(directory, 'app.log')
  if (content !== null) writeFileSync(file, content)
  const offsets = new Map()
  const clock = new TestClock()
  const log = recordingLog()
  const opened = vi.spyOn(LineReader, 'open')
  const closed = vi.spyOn(LineReader.prototype, 'close')
  onTestFinished(() => {
    const leaked = opened.mock.settledResults.filter(
      ({ value }) => value && !closed.mock.contexts.includes(value),
    )
    vi.restoreAllMocks()
    expect(leaked).toEqual([])
  })

  const start = async (configs = {}) => {
    const source = await testSource(fileSource, { file, topic: 't', ...configs }, { offsets, clock, log })
    return {
      ...source,
      poll: () => clock.run(source.poll()),
      take: (count) => clock.run(source.take(count), 5_000),
    }
  }
  return { file, offsets, clock, log, start }
}

const take = async (source, count) => (await source.take(count)).map(({ value }) => value)

it('waits for the end of a line, and reads lines longer than its buffer', async () => {
  const long = '🙂'.repeat(200_000)
  const { file, start } = setUp(`a\r\n\n${long}\npar`)
  await using source = await start()
  expect(await take(source, 3)).toEqual(['a', '', long])
  expect(await source.poll()).toEqual([])
  appendFileSync(file, 'tial\n')
  expect(await take(source, 1)).toEqual(['partial'])
})

it('finishes the files that were rotated while it was down', async () => {
  const { file, start } = setUp('a\n')
  const first = await start()
  await take(first, 1)
  await first.stop()
  appendFileSync(file, 'b')
  renameSync(file, `${file}.2`)
  utimesSync(`${file}.2`, 1, 1)
  writeFileSync(`${file}.1`, 'c\n')
  writeFileSync(file, 'd\n')
  await using second = await start()
  expect(await take(second, 3)).toEqual(['b', 'c', 'd'])
})

it('notices copytruncate even if the file has grown past its old size', async () => {
  const { file, start } = setUp('a\n')
  await using source = await start()
  await take(source, 1)
  appendFileSync(file, 'b\n')
  copyFileSync(file, `${file}.1`)
  writeFileSync(file, 'much longer\n')
  expect(await take(source, 2)).toEqual(['b', 'much longer'])
})

it('waits for a file that does not exist yet, and gives only the last line of a poll an offset', async () => {
  const { file, clock, start } = setUp(null)
  await using source = await start({ 'batch.size': '2' })
  expect([await source.poll(), clock.nowMs]).toEqual([[], 100])
  writeFileSync(file, '\r\nb\nc\n')
  expect(await source.take(2)).toMatchObject([
    { value: '', sourceOffset: undefined },
    { value: 'b', sourcePartition: { filename: file }, sourceOffset: { position: 4 } },
  ])
  expect(await take(source, 1)).toEqual(['c'])
})

it('gives the writer of a renamed file a second, and then reads its successors in order', async () => {
  const { file, clock, start } = setUp('a\n')
  await using source = await start()
  await take(source, 1)
  writeFileSync(`${file}.3`, 'older\n')
  utimesSync(`${file}.3`, 1, 1)
  renameSync(file, `${file}.2`)
  expect(await source.poll()).toEqual([])
  for (const suffix of ['-20260301', '.1.gz', '.bak', '']) writeFileSync(file + suffix, `from ${suffix}\n`)
  writeFileSync(file.replace('app.log', 'web.log.1'), 'other\n')
  mkdirSync(`${file}.9`)
  clock.schedule(999, () => {
    appendFileSync(`${file}.2`, 'late')
    utimesSync(`${file}.2`, 2, 2)
  })
  expect(await take(source, 3)).toEqual(['late', 'from -20260301', 'from '])
})

/** Each file's time is given in seconds from now. */
function writeAt(seconds, path, content) {
  writeFileSync(path, content)
  utimesSync(path, Date.now() / 1000 + seconds, Date.now() / 1000 + seconds)
}

it.each([
  ['running', ['.4.gz'], undefined],
  ['running', ['.4.gz', '.3.gz'], 'app.log.3.gz was compressed before it was read'],
  ['stopped', [], 'The file that was read up to byte 2 is gone'],
])(
  'while it is %s and its file is removed for %j, continues with the later files only',
  async (state, compressed, warning) => {
    const { file, start } = setUp('a\n')
    await using first = await start()
    await take(first, 1)
    if (state === 'stopped') await first.stop()
    writeAt(-60, `${file}.5`, 'a\nolder\n')
    rmSync(file)
    for (const [index, suffix] of compressed.entries()) writeAt(index + 1, file + suffix, '')
    writeAt(10, `${file}.1`, 'b\n')
    writeAt(20, file, 'c\n')

    await using source = state === 'stopped' ? await start() : first
    expect(await take(source, 2)).toEqual(['b', 'c'])
    expect(source.warnings.get(file)).toEqual(warning && expect.stringContaining(warning))
  },
)

const HEADER = 'column,'.repeat(200)
const csv = (...rows) => [HEADER, ...rows, ''].join('\n')

it.each([
  [3, ['1', '2', '3']],
  [1, ['1', '2', '3']],
])('after %i lines, tells a renamed file from a new one with the same long header', async (count, rows) => {
  const { file, start } = setUp(csv(...rows))
  const first = await start({ 'batch.size': `${count}` })
  await take(first, count)
  await first.stop()
  renameSync(file, `${file}.1`)
  writeFileSync(file, csv('4', '5', '6', '7'))

  await using source = await start()
  const expected = [...rows.slice(count - 1), HEADER, '4', '5', '6', '7']
  expect([await take(source, expected.length), source.warnings.size]).toEqual([expected, 0])
})

it.each([
  ['', 'its last known end'],
  ['half', 'at least 4 more bytes are gone'],
])('reads a file again that is rewritten in place with %j unread, and warns', async (rest, warning) => {
  const { file, start } = setUp(csv('1') + rest)
  await using source = await start()
  await take(source, 2)
  writeFileSync(file, csv('2', 'three and more'))
  expect(await take(source, 3)).toEqual([HEADER, '2', 'three and more'])
  expect([...source.warnings.values()]).toEqual([expect.stringContaining(warning)])
})

it('continues at an offset that has only a position and a head', async () => {
  const { file, offsets, start } = setUp('c\n')
  writeFileSync(`${file}.1`, 'a\nb\n')
  offsets.set(`{"filename":"${file}"}`, { position: 2, head: '87428fc522803d31' })
  await using source = await start()
  expect(await take(source, 2)).toEqual(['b', 'c'])
  expect([...offsets.values()]).toMatchObject([{ position: 2, head: 'a3a5e715f0cc574a' }])
})

it.each([
  ['has grown', `${'x'.repeat(256)}\nsecond\nthird\n`, ['third'], 0],
  [
    'differs only after its first 256 bytes',
    `${'x'.repeat(256)}ysecond\nthird\n`,
    [`${'x'.repeat(256)}ysecond`, 'third'],
    1,
  ],
  [
    'differs in its first 256 bytes',
    `${'x'.repeat(255)}y\nsecond\nthird\n`,
    [`${'x'.repeat(255)}y`, 'second', 'third'],
    1,
  ],
  ['is shorter', `${'x'.repeat(256)}\nb\n`, ['x'.repeat(256), 'b'], 1],
])('after a restart, reads a file that %s', async (_, content, lines, warnings) => {
  const { file, start } = setUp(`${'x'.repeat(256)}\nsecond\n`)
  {
    await using first = await start({ 'batch.size': '1' })
    await take(first, 2)
  }
  {
    await using unchanged = await start()
    expect(await unchanged.poll()).toEqual([])
  }
  writeFileSync(file, content)
  await using source = await start()
  expect([await take(source, 1), source.warnings.size]).toEqual([lines, warnings])
})

it("applies a position without a file's identity, as from Java, to the current file", async () => {
  const { file, offsets, start } = setUp('a\n')
  writeFileSync(`${file}.1`, 'rotated\n')
  offsets.set(`{"filename":"${file}"}`, { position: 4 })
  await using source = await start()
  expect(await take(source, 1)).toEqual(['a'])
})

it.each(['b', 'a line that is longer than the half'])(
  'drops half a line that is replaced by %j',
  async (line) => {
    const { file, start } = setUp('a\nhalf of a line')
    await using source = await start()
    await take(source, 1)
    writeFileSync(file, `a\n${line}\n`)
    expect(await take(source, 1)).toEqual([line])
  },
)

it.each([
  ['longer than 16777216 bytes', Buffer.alloc(2 ** 24 + 5, 'x'), null],
  ['not valid UTF-8', Buffer.from('é', 'latin1'), Buffer.from([0xe9])],
])('reports a line that is %s, and reads on', async (message, bytes, value) => {
  const { start } = setUp(Buffer.concat([Buffer.from('a\n'), bytes, Buffer.from('\n\uFFFD\n')]))
  await using source = await start()
  expect(await source.take(3)).toMatchObject([
    { value: 'a', error: undefined, sourceOffset: { position: 2 } },
    {
      value,
      error: { name: 'DataError', message: expect.stringContaining(message) },
      sourceOffset: { position: bytes.length + 3 },
    },
    { value: '\uFFFD', error: undefined },
  ])
})

/** In UTF-16, the last three characters contain the bytes of an LF at an odd position. */
const LINES = ['a', '', '\u0100\u0a05\u0100', 'z']
const utf16 = (text) => Buffer.from(text, 'utf16le')

it.each([
  ['UTF-8 with a mark', {}, (text) => Buffer.from(`\uFEFF${text}`)],
  ['UTF-16LE', {}, (text) => utf16(`\uFEFF${text}`)],
  ['UTF-16BE', {}, (text) => utf16(`\uFEFF${text}`).swap16()],
  ['UTF-16 that is named', { 'file.encoding': 'utf-16le' }, utf16],
  ["Java's UTF-16", { 'file.encoding': 'UTF-16' }, (text) => utf16(`\uFEFF${text}`).swap16()],
])('reads %s with each line end, byte by byte and across restarts', async (_, configs, encode) => {
  const { file, offsets, start } = setUp(null)
  for (const lineEnd of ['\n', '\r\n', '\r']) {
    writeFileSync(file, '')
    offsets.clear()
    const values = []
    for (const byte of encode(LINES.join(lineEnd) + lineEnd)) {
      appendFileSync(file, Buffer.of(byte))
      await using source = await start(configs)
      values.push(...(await source.poll()).map(({ value }) => value))
    }
    expect({ lineEnd, values }).toEqual({ lineEnd, values: LINES })
  }
})

it('goes on when a file that began with CR gets other line ends', async () => {
  const { file, start } = setUp('a\rb\r')
  await using source = await start()
  expect(await take(source, 2)).toEqual(['a', 'b'])
  appendFileSync(file, '\nc\nd\r\ne\r')
  expect(await take(source, 3)).toEqual(['c', 'd', 'e'])
})

it('reads the characters that Windows-1252 adds to Latin-1', async () => {
  await using source = await setUp(Buffer.of(0x80, 0x93, 0x0a)).start({ 'file.encoding': 'windows-1252' })
  expect(await take(source, 1)).toEqual(['€“'])
})

it.each(['first\n', 'Привет\nworld\n'])('does not guess UTF-16 without a mark: %j', async (text) => {
  await using source = await setUp(utf16(text)).start()
  await expect(source.poll()).rejects.toThrow(
    'the file has NUL bytes; save it as UTF-8, or set file.encoding',
  )
})

it('reads Latin-1, locates a line, and reads nothing once it is halted', async () => {
  const { file, clock } = setUp(Buffer.from('a\né\nb\n', 'latin1'))
  const context = { clock, readOffset: async () => null, resolvePath: async (path) => path }
  const task = await fileSource.startTask({ file, 'file.encoding': 'ISO-8859-1', 'batch.size': 2 }, context)
  const [, record] = await task.poll()
  task.onHalted()
  expect([record.value, task.describe(record), await clock.run(task.poll())]).toEqual([
    'é',
    `The line at byte 2 of ${file}`,
    [],
  ])
  await task.stop()
})

it('refuses an offset that a user stores without a file name or a valid position', () => {
  const check = (partition, offset) => () => fileSource.checkOffset({}, partition, offset)
  for (const offset of [null, { position: 0 }]) expect(check({ filename: 'a' }, offset)).not.toThrow()
  expect(check({}, null)).not.toThrow()
  expect(check({}, { position: 0 })).toThrow('"filename"')
  for (const position of [-1, '1']) expect(check({ filename: 'a' }, { position })).toThrow('"position"')
})

it.each([
  [null, ''],
  ['a\n', 'a\n'],
  ['a\nhalf', 'a\nhalf\n'],
])('the sink appends to %j on a line of its own, and syncs before a commit', async (content, kept) => {
  const { file } = setUp(content)
  await using other = await open(import.meta.filename)
  const sync = vi.spyOn(Object.getPrototypeOf(other), 'datasync')
  await using sink = await testSink(fileSink, { file })
  await sink.put([{ value: 'é' }, { value: null }])
  expect([readFileSync(file, 'utf8'), sync.mock.calls.length]).toEqual([`${kept}é\nnull\n`, 0])
  expect([await sink.commit(), sync.mock.calls.length]).toEqual([
    [{ topic: 'test', partition: 0, offset: 2 }],
    1,
  ])
})

it('the sink follows a rotation, and commits nothing that it wrote to a deleted file', async () => {
  const { file } = setUp(null)
  await using sink = await testSink(fileSink, { file })
  await sink.put([{ value: 'a' }])
  renameSync(file, `${file}.1`)
  await sink.commit()
  await sink.put([{ value: 'b' }])
  expect([readFileSync(`${file}.1`, 'utf8'), readFileSync(file, 'utf8')]).toEqual(['a\n', 'b\n'])
  rmSync(file)
  await expect(sink.commit()).rejects.toMatchObject({ name: 'RetriableError' })
})

it('the sink does not join a repeated batch to the half that a full disk took', async () => {
  const { file } = setUp(null)
  await using sink = await testSink(fileSink, { file })
  await sink.put([{ value: 'first' }])
  await using other = await open(import.meta.filename)
  vi.spyOn(Object.getPrototypeOf(other), 'write').mockImplementationOnce(async () => {
    appendFileSync(file, 'sec')
    throw new Error('ENOSPC')
  })
  await expect(sink.put([{ value: 'second' }])).rejects.toThrow('ENOSPC')
  await sink.put([{ value: 'second' }])
  expect(readFileSync(file, 'utf8')).toBe('first\nsec\nsecond\n')
})

it('the sink writes to the standard output without a file', async () => {
  using write = vi.spyOn(process.stdout, 'write').mockImplementation((_text, done) => done())
  await using sink = await testSink(fileSink, {})
  await sink.put([{ value: [1n] }])
  expect([write.mock.calls[0][0], await fileSink.validate({ file: null })]).toEqual(['[1]\n', {}])
})
