/** Runs the commands of docs/start/getting-started.md against a real cluster, on other ports, and compares the documented output. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freePortWith } from '../cluster/support/free-port.ts'

const ROOT = resolve(import.meta.dirname, '../..')
const PROGRAM = join(ROOT, 'bin/sluice.js')
const PAGE = readFileSync(join(ROOT, 'docs/start/getting-started.md'), 'utf8')

function codeBlocks(markdown: string, language: string): string[] {
  return [...markdown.matchAll(/```(\w+)\n(.*?)```/gs)].flatMap(([, tag, code = '']) =>
    tag === language ? [code] : [],
  )
}

test('the getting-started commands work as documented', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'sluice-docs-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  const port = await freePortWith([0, 1, 2, 1_000, 1_001, 1_002])
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  symlinkSync(PROGRAM, join(cwd, 'sluice'))
  const [app = ''] = codeBlocks(PAGE, 'js')
  writeFileSync(
    join(cwd, 'app.mjs'),
    app.replace(/localhost:909(\d)/g, (_, digit) => `127.0.0.1:${port + Number(digit) - 2}`),
  )

  const options = /npm start -- (.*)/.exec(PAGE)?.[1]?.split(' ') ?? expect.unreachable('no start command')
  const cluster = spawn(process.execPath, [PROGRAM, 'start', ...options, '--listen', `127.0.0.1:${port}`], {
    cwd,
  })
  onTestFinished(async () => {
    if (cluster.kill()) await once(cluster, 'exit')
  })
  let output = ''
  for (const stream of [cluster.stdout, cluster.stderr]) stream.on('data', (chunk) => (output += chunk))
  await expect.poll(() => output.match(/node \d listening on/g)?.length, { timeout: 30_000 }).toBe(3)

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
      const { stdout } = await promisify(execFile)('sh', ['-c', command], { cwd, env })
      if (expected.join('') !== '') expect(stdout, command).toBe(expected.join('\n'))
    }
  }
  const [healthy = '', degraded = ''] = PAGE.split('## Kill a node')
  await run(healthy)
  process.kill(Number.parseInt(readFileSync(join(cwd, 'data/3/.lock'), 'utf8'), 10), 'SIGKILL')
  await expect.poll(() => output, { timeout: 30_000 }).toContain('Restart it with')
  await run(degraded)
}, 120_000)

test('links between the pages lead to existing files and headings', () => {
  const pages = [
    ...readdirSync(ROOT),
    ...readdirSync(join(ROOT, 'docs'), { recursive: true }).map((name) => `docs/${name}`),
  ].filter((name) => name.endsWith('.md'))
  const anchorsOf = (path: string): string[] =>
    [...readFileSync(path, 'utf8').matchAll(/^#+ (.*)/gm)].map(([, title = '']) =>
      title
        .toLowerCase()
        .replace(/[^\w -]/g, '')
        .replaceAll(' ', '-'),
    )
  const broken = pages.flatMap((page) =>
    [...readFileSync(join(ROOT, page), 'utf8').matchAll(/\]\((?!http)([^)#]*)(?:#([^)]*))?\)/g)]
      .filter(([, file, anchor]) => {
        const path = file ? join(ROOT, dirname(page), file) : join(ROOT, page)
        return !existsSync(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor))
      })
      .map(([link]) => `${page}: ${link}`),
  )
  expect(broken).toEqual([])
})
