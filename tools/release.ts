/**
 * `npm run release` checks one clean commit, and writes its packages and a report to release/VERSION/. It publishes nothing.
 * A second run continues with the steps that have not passed. `npm run release -- STEP...` runs only the named checks, even if they have passed.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { runSteps } from './release/schedule.ts'
import { type Step, stepsOf } from './release/steps.ts'

/** The record of a step that has passed. */
interface Pass {
  readonly commit: string
  readonly codeHash: string
  /** Null if CI has run the step. */
  readonly minutes: number | null
}

/** Only the steps with `readsDocs` depend on these files. `release/` has the results, if they are committed. */
const DOCS = /\t((docs|release)\/.*|[^/]*\.md|tools\/release\/(README\.md|known-failures\.json))$/
const FAILED_LOG = /\.failed-\d+\.log$/

/** Each step has a clone, because it builds there and may install there. Hard links spare it an installation of its own. */
const PREPARE = `
git clone --quiet --no-checkout "$CHECKOUT" . && git checkout --quiet --detach "$COMMIT"
if [ -d "$CHECKOUT/node_modules" ]; then cp -al "$CHECKOUT/node_modules" . 2>/dev/null || cp -au "$CHECKOUT/node_modules" .; fi`
/** Linux compares nice values only within a session, so the session's priority is lowered too. */
const LOWER_PRIORITY = 'renice 15 $$ >/dev/null; { echo 15 >/proc/self/autogroup; } 2>/dev/null || true'

/** The final steps need all the others. */
export function selectSteps(steps: readonly Step[], names: readonly string[]): Step[] {
  const checks = steps.filter(({ isFinal }) => !isFinal)
  const unknown = names.find((name) => !checks.some((step) => step.name === name))
  if (unknown !== undefined)
    throw new Error(`Unknown check "${unknown}". The checks are: ${checks.map(({ name }) => name).join(' ')}`)
  return checks.filter(({ name }) => names.includes(name))
}

export class Release {
  readonly version: string
  readonly directory: string
  readonly #checkout: string
  readonly #commit: string
  readonly #codeHash: string
  readonly #children = new Set<ChildProcess>()
  #isInterrupted = false

  constructor(checkout: string) {
    this.#checkout = checkout
    const changes = this.#git('status', '--porcelain')
    if (changes !== '')
      throw new Error(`A release needs a clean checkout. Commit or remove these changes:\n${changes}`)

    this.#commit = this.#git('rev-parse', 'HEAD')
    this.#codeHash = this.#hashCode(this.#commit)
    this.version = JSON.parse(this.#git('show', 'HEAD:package.json')).version
    this.directory = join(checkout, 'release', this.version)
  }

  /** Throws if a step fails. Packages and a report remain only if every final step has passed on this commit. */
  async run(steps: readonly Step[], { repeats = false } = {}): Promise<void> {
    fs.mkdirSync(this.directory, { recursive: true })
    const due = steps.filter((step) => repeats || this.#passOf(step) === null)
    const finals = steps.filter(({ isFinal }) => isFinal)
    for (const step of steps) if (!due.includes(step)) console.log(`${step.name}: passed earlier`)
    if (due.length === 0) return

    const discardPackages = (): void => {
      for (const name of ['packages', 'report.md', ...finals.map((step) => `${step.name}.passed`)])
        fs.rmSync(join(this.directory, name), { recursive: true, force: true })
    }
    discardPackages()
    const failed = await runSteps([...new Set([...due, ...finals])], (step) => this.#runStep(step))
    if (failed.length > 0) {
      discardPackages()
      throw new Error(
        `These steps did not pass: ${failed.map(({ name }) => name).join(' ')}. Find the causes in their logs. If they are not in the code, run this command again to continue.`,
      )
    }
    if (finals.length > 0) fs.writeFileSync(join(this.directory, 'report.md'), this.#report(steps))
  }

  interrupt(): void {
    this.#isInterrupted = true
    for (const { pid } of this.#children) if (pid !== undefined) process.kill(-pid, 'SIGINT')
  }

  #git(...args: string[]): string {
    const options = { cwd: this.#checkout, encoding: 'utf8', maxBuffer: 2 ** 26, stdio: 'pipe' } as const
    return execFileSync('git', args, options).trimEnd()
  }

  #hashCode(commit: string): string {
    const entries = this.#git('ls-tree', '-r', commit).split('\n')
    const code = entries.filter((entry) => !DOCS.test(entry))
    return createHash('sha256').update(code.join('\n')).digest('hex')
  }

  #markerOf({ name }: Step): string {
    return join(this.directory, `${name}.passed`)
  }

  #failedLogs(): string[] {
    return fs.readdirSync(this.directory).filter((name) => FAILED_LOG.test(name))
  }

  /** Null if the step must run. */
  #passOf(step: Step): Pass | null {
    const path = this.#markerOf(step)
    const pass: Pass | null = fs.existsSync(path) ? JSON.parse(fs.readFileSync(path, 'utf8')) : null
    const isCurrent = step.readsDocs ? pass?.commit === this.#commit : pass?.codeHash === this.#codeHash
    return isCurrent ? pass : this.#ciPassOf(step)
  }

  /**
   * `.ci/run` lists the outcomes of its stages in a git note. That counts for this commit, and for its predecessors with the same code.
   * It outweighs no failure: CI takes other seeds than a release, and a fault may not recur.
   */
  #ciPassOf({ name, ciNotes }: Step): Pass | null {
    if (ciNotes === undefined || this.#failedLogs().some((log) => log.startsWith(`${name}.`))) return null

    for (const commit of this.#git('rev-list', '--first-parent', this.#commit).split('\n')) {
      if (this.#hashCode(commit) !== this.#codeHash) break

      const notes = this.#git('show', '--no-patch', '--notes=ci', '--format=%N', commit).split('\n')
      if (ciNotes.some((note) => notes.includes(`${note.split(' ')[0]} FAILED`))) break
      if (ciNotes.every((note) => notes.includes(note)))
        return { commit, codeHash: this.#codeHash, minutes: null }
    }
    return null
  }

  async #runStep(step: Step): Promise<boolean> {
    if (this.#isInterrupted) return false
    const { name, command, runs } = step
    const log = join(this.directory, `${name}.log`)
    console.log(`${name}: running, with its output in ${log}`)
    fs.rmSync(this.#markerOf(step), { force: true })

    const startMs = Date.now()
    const hasPassed = await this.#execute(
      [PREPARE, runs === 'background' ? LOWER_PRIORITY : '', command],
      log,
    )
    const minutes = Math.ceil((Date.now() - startMs) / 60_000)
    if (hasPassed) {
      const pass: Pass = { commit: this.#commit, codeHash: this.#codeHash, minutes }
      fs.writeFileSync(this.#markerOf(step), JSON.stringify(pass))
      console.log(`${name}: passed in ${minutes} min`)
    } else if (!this.#isInterrupted) {
      // A fault that depends on timing may not recur, so a later run must not overwrite its log.
      const kept = join(this.directory, `${name}.failed-${Date.now()}.log`)
      fs.renameSync(log, kept)
      console.log(`${name}: FAILED after ${minutes} min. Read ${kept}`)
    }
    return hasPassed
  }

  async #execute(script: readonly string[], log: string): Promise<boolean> {
    const clone = fs.mkdtempSync(join(tmpdir(), 'sluice-release-'))
    // Some tests run the CLI as another user.
    fs.chmodSync(clone, 0o755)
    const output = fs.openSync(log, 'w')
    const variables = {
      CHECKOUT: this.#checkout,
      COMMIT: this.#commit,
      RESULTS: this.directory,
      PACKAGES: join(this.directory, 'packages'),
    }
    const child = spawn('bash', ['-euo', 'pipefail', '-c', script.join('\n')], {
      cwd: clone,
      env: { ...process.env, ...variables },
      stdio: ['ignore', output, output],
      detached: true,
    })

    this.#children.add(child)
    const [code] = await once(child, 'exit')
    this.#children.delete(child)
    fs.closeSync(output)
    await fs.promises.rm(clone, { recursive: true, force: true, maxRetries: 5 })
    return code === 0
  }

  #report(steps: readonly Step[]): string {
    const rows = steps.map((step) => {
      const { commit, minutes } = this.#passOf(step) as Pass
      return `| ${step.name} | ${commit.slice(0, 12)} | ${minutes ?? 'in CI'} |`
    })
    const seeds = join(this.directory, 'seeds.md')
    return [
      `# Sluice ${this.version}, commit ${this.#commit.slice(0, 12)}\n`,
      '| Step | Passed on | Minutes |',
      '|---|---|--:|',
      ...rows,
      '',
      fs.existsSync(seeds) ? fs.readFileSync(seeds, 'utf8') : '',
      ...this.#failedLogs().map(
        (name) => `A step passed only after it had failed. Read ${name} before you publish.`,
      ),
    ].join('\n')
  }
}

if (import.meta.main) {
  const names = process.argv.slice(2)
  try {
    const release = new Release(resolve(import.meta.dirname, '..'))
    const steps = stepsOf(release.version)
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => release.interrupt())
    if (names.length > 0) await release.run(selectSteps(steps, names), { repeats: true })
    else {
      await release.run(steps)
      console.log(fs.readFileSync(join(release.directory, 'report.md'), 'utf8'))
      console.log(`The release is in ${join(release.directory, 'packages')}`)
    }
  } catch (error) {
    console.error((error as Error).message)
    process.exitCode = 1
  }
}
