/** The launcher's handling of failures, which passing tests never reach. */
import { expect, it } from 'vitest'
import { execute, executeForBytes, executeSync, launch, tryExecute } from './processes.ts'

const FAILING = ['sh', '-c', 'echo $((1 + 1)); echo $((2 + 2)) >&2; exit 3']

it('reports the code and the output of a command that fails', async () => {
  await expect(execute(FAILING)).rejects.toThrow('exited with 3:\n2\n4\n')
  expect(() => executeSync(FAILING)).toThrow('exited with 3:\n2\n4\n')
  await expect(launch(FAILING).line(/4/)).rejects.toThrow('exited with code 3')
})

it('reports a missing program', async () => {
  await expect(execute(['./absent'])).rejects.toThrow('ENOENT')
  expect(() => executeSync(['./absent'])).toThrow('ENOENT')
  expect(() => launch(['./absent'])).toThrow('Cannot start ./absent')
})

it('keeps binary output intact', () => {
  expect([...executeForBytes(['printf', String.raw`\000\200\377`])]).toEqual([0, 128, 255])
})

it('stops waiting for output, and signals the whole group of a detached process', async () => {
  const group = launch(['sh', '-c', 'sleep 600 & echo ready; wait'], { detached: true })
  await group.line(/ready/)
  await expect(group.printed('absent', 1)).rejects.toThrow('Timed out: ready')
  expect(await group.kill('SIGKILL')).toMatchObject({ code: null, signal: 'SIGKILL' })
})

it('kills what a script leaves behind', async () => {
  const script = `import { launch } from '${new URL('./processes.ts', import.meta.url)}'
    launch(['sleep', '600'], { stdio: 'inherit' })
    process.exit(5)`
  // The outcome arrives only when `sleep` has closed the streams that it inherited.
  expect(await tryExecute([process.execPath, '--input-type=module', '-e', script])).toMatchObject({ code: 5 })
})
