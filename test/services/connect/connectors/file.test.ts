/** The file source across rotations and restarts, and the file sink. */
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { testSink, testSource } from '../../../../src/services/connect/api/index.ts'
import { LineReader } from '../../../../src/services/connect/connectors/file/line-reader.ts'
import { fileSink } from '../../../../src/services/connect/connectors/file/sink.ts'
import { fileSource } from '../../../../src/services/connect/connectors/file/source.ts'
import { recordingLog, TestClock } from '../test-clock.ts'

function setUp(content) {
  const directory = mkdtempSync(join(tmpdir(), 'file-source-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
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
    { value: '' },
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

it('continues with the current file only, if the one that it reads is removed', async () => {
  const { file, start } = setUp('a\n')
  await using source = await start()
  await take(source, 1)
  writeFileSync(`${file}.1`, 'older\n')
  rmSync(file)
  writeFileSync(file, 'b\n')
  expect(await take(source, 1)).toEqual(['b'])
})

it.each([
  ['has grown', `${'x'.repeat(256)}\nsecond\nthird\n`, ['third'], 0],
  ['differs only after its first 256 bytes', `${'x'.repeat(256)}ysecond\nthird\n`, ['third'], 0],
  [
    'differs in its first 256 bytes',
    `${'x'.repeat(255)}y\nsecond\nthird\n`,
    [`${'x'.repeat(255)}y`, 'second', 'third'],
    1,
  ],
  ['is shorter', `${'x'.repeat(256)}\nb\n`, ['x'.repeat(256), 'b'], 1],
])('after a restart, reads a file that %s', async (_, content, lines, warnings) => {
  const { file, log, start } = setUp(`${'x'.repeat(256)}\nsecond\n`)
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
  expect([await take(source, 1), log.lines.length]).toEqual([lines, warnings])
})

it("applies a position without a file's identity, as from Java, to the current file", async () => {
  const { file, offsets, start } = setUp('a\n')
  writeFileSync(`${file}.1`, 'rotated\n')
  offsets.set(`{"filename":"${file}"}`, { position: 4 })
  await using source = await start()
  expect(await take(source, 1)).toEqual(['a'])
})

it('drops half a line if the file is truncated within it', async () => {
  const { file, start } = setUp('a\nhalf of a line')
  await using source = await start()
  await take(source, 1)
  writeFileSync(file, 'a\nb\n')
  expect(await take(source, 1)).toEqual(['b'])
})

it('fails on a line of 16 MiB', async () => {
  const { start } = setUp(`a\n${'x'.repeat(2 ** 24)}\n`)
  await using source = await start()
  await expect(source.take(2)).rejects.toThrow('The line at byte 2 is longer than')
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

it('the sink writes to the standard output without a file', async () => {
  using write = vi.spyOn(process.stdout, 'write').mockImplementation((_text, done) => done())
  await using sink = await testSink(fileSink, {})
  await sink.put([{ value: [1n] }])
  expect([write.mock.calls[0][0], await fileSink.validate({ file: null })]).toEqual(['[1]\n', {}])
})
