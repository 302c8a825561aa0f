/**
 * Follows docs/start/getting-started.md and then docs/start/sql-tutorial.md on one real cluster, on other ports, and compares the
 * documented output.
 */
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { freePortWith } from '../cluster/support/free-port.ts'
import { execute, launch } from '../support/processes.ts'
import { PROGRAM, sluiceCommand } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'
import { ROOT, read } from './pages.ts'
import { sqlTutorialSteps } from './sql-tutorial.ts'

const PAGE = read('docs/start/getting-started.md')
const WAIT = { timeout: 60_000, interval: 200 }

function codeBlocks(markdown: string, language: string): string[] {
  return [...markdown.matchAll(/```(\w+)\n(.*?)```/gs)].flatMap(([, tag, code = '']) =>
    tag === language ? [code] : [],
  )
}

/** Runs the `npm start` command of a page. */
function startAsIn(markdown: string, cwd: string, port: number) {
  const options =
    /npm start -- ([^`\n]*)/.exec(markdown)?.[1]?.split(' ') ?? expect.unreachable('no start command')
  const overrides = ['--listen', `127.0.0.1:${port}`, '--set', 'log.retention.check.interval.ms=500']
  const cluster = launch(sluiceCommand(['start', ...options, ...overrides]), {
    cwd,
    env: { ...process.env, KSQL_LISTENERS: '127.0.0.1:0', KSQL_KSQL_STREAMS_STATE_DIR: join(cwd, 'state') },
  })
  onTestFinished(() => cluster.kill('SIGTERM'))
  return cluster
}

async function followGettingStarted(cwd: string, port: number): Promise<void> {
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  symlinkSync(PROGRAM, join(cwd, 'sluice'))
  const [app = ''] = codeBlocks(PAGE, 'js')
  writeFileSync(
    join(cwd, 'consumer.mjs'),
    app.replace(/localhost:909(\d)/g, (_, digit) => `127.0.0.1:${port + Number(digit) - 2}`),
  )

  const cluster = startAsIn(PAGE, cwd, port)
  await expect.poll(() => cluster.output().match(/node \d listening on/g)?.length, WAIT).toBe(3)

  const env = {
    ...process.env,
    PATH: `${cwd}:${dirname(process.execPath)}:${process.env.PATH}`,
    SLUICE_BOOTSTRAP: `127.0.0.1:${port}`,
  }
  const run = async (markdown: string): Promise<void> => {
    const steps = codeBlocks(markdown, 'console').join('').split(/^\$ /m).slice(1)
    expect(steps.length).toBeGreaterThan(0)
    for (const step of steps) {
      const [command = '', ...expected] = step.split('\n')
      const stdout = await execute(['sh', '-c', command], { cwd, env })
      if (expected.join('') !== '') expect(stdout, command).toBe(expected.join('\n'))
    }
  }
  const [healthy = '', degraded = ''] = PAGE.split('## Kill a node')
  await run(healthy)

  const consumer = launch([process.execPath, 'consumer.mjs'], { cwd })
  onTestFinished(() => consumer.kill('SIGKILL'))
  await expect
    .poll(() => consumer.output().match(/(?<=^ada paid: ).*/gm), WAIT)
    .toEqual(['first', 'second', 'third'])
  await consumer.kill('SIGINT')

  process.kill(Number.parseInt(readFileSync(join(cwd, 'data/3/.lock'), 'utf8'), 10), 'SIGKILL')
  await expect.poll(cluster.output, WAIT).toContain('Restart it with')
  await run(degraded)
  await cluster.kill('SIGTERM')
}

/** Writes an expired record to a partition that each broker leads, and waits until all are deleted. */
async function awaitRetentionCheck(port: number): Promise<void> {
  await using client = new Client({ bootstrap: `127.0.0.1:${port}` })
  const name = 'expired'
  await client.admin.createTopics([
    { name, replicas: [[1], [2], [3]], configs: { 'retention.basis': 'timestamp' } },
  ])
  const records = [0, 1, 2].map((partition) => ({ partition, value: 'old', timestampMs: 1 }))
  await client.producer().send(name, records)
  const starts = async () =>
    (await client.admin.listOffsets([name], 'earliest')).map(({ offset }) => Number(offset))
  await expect.poll(starts, WAIT).toEqual([1, 1, 1])
}

async function followSqlTutorial(cwd: string, port: number): Promise<void> {
  const cluster = startAsIn(read('docs/start/sql-tutorial.md'), cwd, port)
  const listening = /^sql listening on (.+)/m
  await expect.poll(cluster.output, WAIT).toMatch(listening)
  const server = `http://${listening.exec(cluster.output())?.[1]}`

  // A push query whose rows were deleted would never end.
  const run = (input: string) =>
    execute(sluiceCommand(['sql', '--server', server]), { input, timeout: WAIT.timeout })
  const steps = sqlTutorialSteps()
  // The last section drops a table, so the queries before it are repeated first.
  const cleanUp = steps.splice(steps.findIndex(({ input }) => input.includes('DROP TABLE')))
  const follow = async (some: typeof steps): Promise<void> => {
    expect(some.length).toBeGreaterThan(0)
    for (const { input, out } of some) {
      if (out === undefined) await run(input)
      else await expect.poll(() => run(input), WAIT).toBe(out)
    }
  }

  await follow(steps)
  await awaitRetentionCheck(port)
  await follow(steps.filter(({ out }) => out !== undefined))
  await follow(cleanUp)
  await cluster.kill('SIGTERM')
}

test('the tutorials work one after the other on one cluster, also after a retention check', async () => {
  const cwd = testDirectory()
  const port = await freePortWith([0, 1, 2, 1_000, 1_001, 1_002])

  await followGettingStarted(cwd, port)
  await followSqlTutorial(cwd, port)
}, 300_000)
