/** Causes a fault, follows the remedy that is printed for it, and requires that the cluster is then no worse than before. */
import assert from 'node:assert/strict'
import type { Kind, Stage } from './stage.ts'

export interface Printed {
  readonly text: string
  /** Health has its remedies in the text. */
  readonly remedy: string
}

export interface Case {
  /** For each of its entries in the inventory, a text that only that entry has. */
  readonly covers: readonly string[]
  /** Default: every kind of cluster. */
  readonly on?: readonly Kind[]
  /** The options of the simulation. */
  readonly simulation?: object
  /** The next case needs a new Compose cluster. */
  readonly isLasting?: boolean
  /** On Compose, the cases of one batch run at once, and share their restarts. */
  readonly batch?: string
  /** Returns whatever the later steps need. */
  cause(stage: Stage): Promise<unknown>
  /** The command that reports the fault. */
  readonly report: 'doctor' | 'health' | 'topic' | 'group' | ((stage: Stage, state) => Promise<string>)
  readonly finding: RegExp
  /** `follow` receives its groups. */
  readonly remedy: RegExp
  follow(stage: Stage, groups: string[], state): Promise<unknown>
  /** Replaces the check that the finding is gone: a history keeps its events, and retention always has a finding. */
  isCured?(stage: Stage, state): Promise<boolean>
  /** A finding that `cause` brings about on the side, and that this remedy does not concern. */
  readonly remains?: RegExp
}

/** These describe a healthy topic. */
const HARMLESS = /^(history|compaction-(pending|last)|retention-(not|within|compact|unlimited|active|local))/

function parseDoctor(output: string): Printed[] {
  assert.match(output, /eady for production/)
  const found = output.matchAll(/^((?:ERROR|WARNING) .*)\n {2}(.*)|^(Not checked: .*)/gm)
  return [...found].map(([, text, remedy, failure]) => ({ text: text ?? failure, remedy: remedy ?? failure }))
}

function parseHealth(output: string): Printed[] {
  assert.match(output, /^(Healthy|Unhealthy)/)
  return [...output.split('\n\n')[0].matchAll(/^(?:-|Warning:) (.*)/gm)].map(([, text]) => ({
    text,
    remedy: text,
  }))
}

function parseExplanation(output: string): Printed[] {
  assert.match(output, /^(Topic|Group) /)
  const findings = [...output.matchAll(/^([a-z-]+)\n((?: {2}.*\n)+)/gm)].map(([, cause, lines]) => ({
    text: `${cause}: ${lines.replace(/ {2}Remedy: .*\n/g, '').trim()}`,
    remedy: /Remedy: (.*)/.exec(lines)?.[1] ?? '',
  }))
  const events = [...output.matchAll(/^ {2}\S+Z {2}(.*)\n {4}Remedy: (.*)/gm)]
  return [...findings, ...events.map(([, text, remedy]) => ({ text: `history: ${text}`, remedy }))]
}

async function read(stage: Stage, report: Case['report'], state?): Promise<Printed[]> {
  const print = async (line: string) => {
    const { output, errors } = await stage.sluice(line.split(' '))
    return output || errors
  }
  if (typeof report === 'function') return parseDoctor(await report(stage, state))
  if (report === 'doctor') return parseDoctor(await print('doctor'))
  if (report === 'health') return parseHealth(await print('cluster health'))
  return parseExplanation(await print(`explain ${report} ${stage[report]}`))
}

/** What doctor and health report. Node lists are left out: they shrink and grow with the nodes that respond. */
export async function survey(stage: Stage): Promise<string[]> {
  const all = [...(await read(stage, 'doctor')), ...(await read(stage, 'health'))]
  return all.map(({ text }) => text.replace(/ \(nodes? [\d, ]+\)/, '').replace(/\d+ %/, 'some'))
}

/** On a busy machine, a broker may not respond to doctor in time. */
export function surveyCompletely(stage: Stage): Promise<string[]> {
  return stage.until(async () => {
    const all = await survey(stage)
    return !all.some((text) => text.startsWith('Not checked')) && all
  })
}

async function findRemedy(stage: Stage, one: Case, state): Promise<string> {
  const { remedy } = await stage.until(async () => {
    const all = await read(stage, one.report, state)
    return (
      all.find(({ text }) => one.finding.test(text)) ??
      assert.fail(`no ${one.finding} in ${JSON.stringify(all)}`)
    )
  })
  assert.match(remedy, one.remedy)
  return remedy
}

async function checkCured(stage: Stage, one: Case, state, before: readonly string[]): Promise<void> {
  const now = (await read(stage, one.report, state)).map(({ text }) => text)
  if (one.isCured) assert.ok(await one.isCured(stage, state), `the fault remains: ${now}`)
  else
    assert.deepEqual(
      now.filter((text) => one.finding.test(text)),
      [],
    )

  const isExplanation = one.report === 'topic' || one.report === 'group'
  const explained = isExplanation ? now.filter((text) => !HARMLESS.test(text)) : []
  const added = (await survey(stage)).filter((text) => !before.includes(text) && !one.remains?.test(text))
  assert.deepEqual([...explained, ...added], [])
}

/** Takes one case, or those of one batch. Returns the remedies that it has followed. */
export async function followRemedies(stage: Stage, cases: readonly Case[]): Promise<string[]> {
  const before = await surveyCompletely(stage)
  const states = await Promise.all(cases.map((one) => one.cause(stage)))

  const remedies: string[] = []
  for (const [index, one] of cases.entries()) remedies.push(await findRemedy(stage, one, states[index]))
  await Promise.all(
    cases.map((one, index) => one.follow(stage, one.remedy.exec(remedies[index]).slice(1), states[index])),
  )

  for (const [index, one] of cases.entries())
    await stage.until(() => checkCured(stage, one, states[index], before))
  return remedies
}
