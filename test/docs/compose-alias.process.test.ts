/** Runs the README's alias against a `docker` that prints the arguments of `run`. Needs util-linux's `script` for the terminal. */
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { expect, it } from 'vitest'
import { execute } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'
import { ROOT, read } from './pages.ts'

const [ALIAS] = /^alias sluice=.*/m.exec(read('README.md'))

/** Like Compose, it finds the project only in its directory. Node 1 is down. */
const DOCKER = `#!/bin/sh
case "$1 $*" in
  compose*sluice-2*) [ -f docker-compose.yml ] && echo second ;;
  inspect*second) echo shop_default ;;
  run*) printf %s, "$@" ;;
esac
`

/** Runs `line` at a terminal, in the directory `work` outside the clone. */
async function runDocker(line: string): Promise<{ words: string; directory: string }> {
  const directory = realpathSync(testDirectory())
  mkdirSync(join(directory, 'work'))
  writeFileSync(join(directory, 'docker'), DOCKER, { mode: 0o755 })
  writeFileSync(join(directory, 'a b.yaml'), '')
  const env = { PATH: directory + delimiter + process.env.PATH, SHELL: '/bin/sh' }
  const script = `${ALIAS}\ncd ${directory}/work\n${line}`
  return { words: await execute(['script', '-qec', script, '/dev/null'], { cwd: ROOT, env }), directory }
}

it.each([
  ['sluice topic delete "a b"', true, 'topic,delete,a b,'],
  ['echo x | sluice produce t', false, 'produce,t,'],
  ['sluice produce t < ../docker', false, 'produce,t,'],
  ['sluice consume t | cat', false, 'consume,t,'],
])('%s has a terminal: %s', async (line, hasTerminal, expected) => {
  const { words } = await runDocker(line)
  expect(words.includes(',--tty,')).toBe(hasTerminal)
  expect(words.split(',sluice,sluice,')[1]).toBe(expected)
})

it("reaches every node from any directory, and sees the user's files", async () => {
  const { words, directory } = await runDocker('sluice apply -f "../a b.yaml" --file="../a b.yaml" -f /usr')
  expect(words).toContain(',--network,shop_default,')
  expect(words).toContain(`,--workdir,${directory}/work,`)
  expect(words).toContain(/SLUICE_BOOTSTRAP: (sluice-1.*)/.exec(read('docker-compose.yml'))[1])
  expect(words.match(/(?<=--volume,)[^:]+/g)).toEqual([`${directory}/work`, `${directory}/a b.yaml`])
})
