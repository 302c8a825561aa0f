/** The decisions of the chart's scripts, with shell functions in place of the network. `test/kubernetes` runs them in pods. */
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it } from 'vitest'
import { tryExecuteSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

const SCRIPTS = resolve(import.meta.dirname, '../../deploy/helm/sluice/scripts')

function runScript(name: string, prelude: string, variables: object) {
  const env = { PATH: process.env.PATH, NODE_DOMAIN: 'nodes', ...variables }
  return tryExecuteSync(['bash', '-c', `${prelude}\nsource "$0" --from=bucket`, `${SCRIPTS}/${name}`], {
    env,
  })
}

const HEALTH_LISTENERS = String.raw`
  getent() { [[ $RESOLVED == *$2* ]]; }
  nc() {
    read -r _ path _
    [[ $3 != "$DOWN" ]] || return 1
    if [[ $3$path == "$FAILING" ]]; then printf 'HTTP/1.1 503 No\r\n\r\nbecause'; else printf 'HTTP/1.1 200 OK\r\n\r\nok'; fi
  }`

it.each([
  [{}, 0, ''],
  [{ FAILING: '127.0.0.1/health/in-sync', POLICY: 'force' }, 1, 'Not in sync: because'],
  [{ FAILING: 'a-b-1.nodes/health/safe-to-restart' }, 1, 'a-b-1 is not safe to restart: because'],
  [{ DOWN: 'a-b-0.nodes' }, 1, 'a-b-0 is not safe to restart: no response'],
  [{ DOWN: 'a-b-0.nodes', RESOLVED: '' }, 1, 'Holding the rollout'],
  [{ DOWN: 'a-b-0.nodes', RESOLVED: 'nodes' }, 0, ''],
  [{ DOWN: 'a-b-0.nodes', POLICY: 'force' }, 0, ''],
  [{ DOWN: 'a-b-3.nodes' }, 0, ''],
])('the startup probe of pod 2 with %j exits with %i', (variables, code, text) => {
  const pod = { HOSTNAME: 'a-b-2', POLICY: 'safe', READY_HOST: 'ready', RESOLVED: 'nodes ready' }
  expect(runScript('startup-probe', HEALTH_LISTENERS, { ...pod, ...variables })).toMatchObject({
    code,
    stdout: expect.stringContaining(text),
  })
})

const VOTER_PORTS = `set -eu
  nc() { [[ $1 == -z && $OPEN == *$4:$5* ]]; }
  sleep() { echo keeps waiting; exit; }
  exec() { echo "$@"; exit; }`
const OTHERS_EMPTY = 'a-1.nodes:9193 a-2.nodes:9193'
const RESTORES = /^sluice restore --from=bucket --data-dir \S+ --node-id 0 --execute$/

it.each([
  ['a-0', [], OTHERS_EMPTY, RESTORES],
  ['a-0', ['meta.properties', 'restore-in-progress'], OTHERS_EMPTY, RESTORES],
  ['a-0', ['meta.properties'], OTHERS_EMPTY, /this volume has data/],
  ['a-0', [], 'a-1.nodes:9193', /keeps waiting/],
  ['a-0', [], 'a-2.nodes:9192', /A voter is running/],
  ['a-3', [], OTHERS_EMPTY, /keeps waiting/],
  ['a-1', [], 'a-0.nodes:9192', /A voter is running/],
])(
  'the restore in %s, with the files %j and the open ports %s, ends with %s',
  (HOSTNAME, files, OPEN, outcome) => {
    const directory = testDirectory()
    for (const file of files) writeFileSync(`${directory}/${file}`, '')

    const { code, stdout } = runScript('restore', VOTER_PORTS, {
      HOSTNAME,
      OPEN,
      VOTERS: '3',
      DATA_DIR: directory,
    })
    expect([code, stdout.trim().split('\n').at(-1)]).toEqual([0, expect.stringMatching(outcome)])
  },
)
