/** What tells an operator that a directory or a bucket will not work, with the real program. */
import { chmodSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { expect, it } from 'vitest'
import { tryExecute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'

const probe = (directory: string, flags = '') =>
  tryExecute(sluiceCommand(`backup probe --from file://${directory} ${flags}`.trim()))

it('finds the object of another machine only in the same storage, and leaves nothing behind', async () => {
  const [shared, local] = [testDirectory(), testDirectory()]
  expect(await probe(shared)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('write, read, delete'),
  })
  expect(await probe(shared, '--write a')).toMatchObject({ code: 0 })
  expect(await probe(local, '--take a')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('not the storage'),
  })
  expect(await probe(`${local}/unmounted`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('cannot write'),
  })
  expect(await probe(shared, '--take a')).toMatchObject({ code: 0 })
  expect(readdirSync(shared, { recursive: true })).toEqual(['writers'])
})

it.each([
  [0o2777, true],
  [0o777, false],
])(
  'lets the group of a backup directory with the mode %d delete what is in it: %s',
  async (mode, isWritable) => {
    const directory = `${testDirectory()}/backups`
    mkdirSync(directory)
    chmodSync(directory, mode)
    await tryExecute([
      'sh',
      '-c',
      'umask 022; exec "$@"',
      'sh',
      ...sluiceCommand(`backup probe --from file://${directory}`),
    ])
    expect((statSync(`${directory}/writers`).mode & 0o020) !== 0).toBe(isWritable)
  },
)
