/** A file for each team, and what `--prune` does if one is missed. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type SimulatedCluster, startSimulation } from '../../../src/embedded/start-simulation.ts'
import { errorsAsText, sluiceIn, streamOf } from '../simulated-terminal.ts'
import { fileTree, rowsOf } from './support.ts'

const teamFile = (name: string) =>
  `topics:\n  ${name}: { replicas: 1 }\nquotas:\n  - { user: ${name}, produce: 5 }\n...\n`
const TEAMS = { 'teams/a.yaml': teamFile('a'), 'teams/more/b.YML': teamFile('b') }

let world: SimulatedCluster
const apply = (words: string, files = {}) =>
  sluiceIn(world, `apply -o json ${words}`, streamOf(), fileTree({ ...TEAMS, ...files }))

beforeAll(async () => {
  world = await startSimulation()
  expect(rowsOf(await apply('-f teams --execute'))).toEqual([
    'create topic a: replicationFactor=1',
    'create topic b: replicationFactor=1',
    expect.stringMatching(/^create quota .*a:/),
    expect.stringMatching(/^create quota .*b:/),
  ])
})
afterAll(() => world[Symbol.asyncDispose]())

it.each(['-f teams/a.yaml -f teams/more/b.YML', '-f teams/', '-f teams/ -f teams/a.yaml'])(
  'prunes nothing that a file of %s lists',
  async (words) => {
    expect(rowsOf(await apply(`${words} --prune`))).toEqual([])
  },
)

it('prunes what no file lists', async () => {
  expect(rowsOf(await apply('-f teams/more --prune'))).toEqual([
    expect.stringMatching(/^delete quota/),
    'delete topic a: with all its records',
  ])
})

it('names both places of a conflict', async () => {
  expect(
    errorsAsText((await apply('-f teams', { 'teams/z.yaml': `\n${teamFile('a')}` })).errors).split('\n'),
  ).toEqual([
    'sluice: found 2 mistakes, and changed nothing',
    'teams/z.yaml:3: topic a is listed twice; the other entry is at teams/a.yaml:2',
    expect.stringMatching(/^teams\/z.yaml:5: the quotas .* at teams\/a.yaml:4$/),
    '',
  ])
})

it("passes over documentation, schemas and a ConfigMap's second copy", async () => {
  const names = [
    'README.md',
    'CODEOWNERS',
    'a.avsc',
    'a.proto',
    'a.schema.json',
    '..data/a.yaml',
    '.gitignore',
  ]
  const files = Object.fromEntries(names.map((name) => [`teams/${name}`, teamFile('a')]))
  expect((await apply('-f teams --prune', files)).errors).toBe('Nothing to change.\n')
})

it.each([
  ['teams/c.yaml.txt', 'does not end in .yaml'],
  ['teams/.c.yaml', 'is hidden'],
  ['teams/c/', 'is empty'],
  ['teams/c/.git', 'is empty'],
])('warns of %s, and refuses to prune', async (path, reason) => {
  const files = { [path]: teamFile('c') }
  const errors = expect.stringContaining(reason)
  expect(await apply('-f teams', files)).toMatchObject({ exitCode: 0, errors })
  expect(await apply('-f teams --prune', files)).toMatchObject({ exitCode: 1, output: '', errors })
})

it.each([
  ['c has no .yaml', { 'c/': '' }],
  ['cannot read c: no such file', {}],
  ['cannot read c/d: denied', { 'c/d/': new Error('denied') }],
  ['cannot read c/d.yaml: denied', { 'c/d.yaml': new Error('denied') }],
  ['c/d.yaml:1: the file is empty', { 'c/d.yaml': '' }],
  ['c:4: --prune needs to know', { c: 'topics: []\n...\n---\n{ quotas: [] }' }],
  ['c:1: --prune needs to know', { c: 'topics: []\n...\n---\n' }],
  ['more than 16 directories deep', { [`${'c/'.repeat(18)}d.yaml`]: '' }],
])('changes nothing after "%s"', async (message, files) => {
  expect(await apply('-f teams/more -f c --prune --execute', files)).toMatchObject({
    exitCode: 1,
    output: '',
    errors: expect.stringContaining(message),
  })
})
