/** The file source across rotations and restarts. */
import {
  appendFileSync,
  copyFileSync,
  mkdtempSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { testSource } from '../../../src/services/connect/api/index.ts'
import { fileSource } from '../../../src/services/connect/connectors/file/source.ts'

function setUp(content) {
  const directory = mkdtempSync(join(tmpdir(), 'file-source-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'app.log')
  writeFileSync(file, content)
  const offsets = new Map()
  return { file, start: () => testSource(fileSource, { file, topic: 't' }, { offsets }) }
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
