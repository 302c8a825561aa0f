/** Walks the whole command tree, and fails for a command or a flag that breaks the grammar. */
import { expect, it } from 'vitest'
import { EXAMPLES } from '../../src/cli/grammar/examples.ts'
import { commandPath, listExamples } from '../../src/cli/grammar/grammar.ts'
import { isRepeatable } from '../../src/cli/grammar/repetition.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { capturingTerminal } from './simulated-terminal.ts'

const walk = (command) => [
  command,
  ...command.commands.filter((one) => one.name() !== '__complete').flatMap(walk),
]
const nameOf = (command) => commandPath(command).replace(/^sluice ?/, '')
const find = (command, long) => command.options.find((option) => option.long === long)
const runs = (command) => command._actionHandler !== null

function build() {
  const { terminal, result } = capturingTerminal([], {})
  return { program: buildProgram({ terminal, world: { clock: { wallMs: () => 0 } } }), result }
}

/** Parses a command line without running the command. */
async function parse(line) {
  const { program, result } = build()
  let parsed = {}
  for (const command of walk(program).filter(runs))
    command.action(() => {
      parsed = { name: nameOf(command), flags: command.opts() }
    })
  const words = line
    .replace(/ [<>] \S+$/, '')
    .match(/'[^']*'|\S+/g)
    .map((word) => word.replaceAll("'", ''))
  await program.parseAsync(words, { from: 'user' })
  return { ...parsed, errors: result().errors }
}

const commands = walk(build().program)
const valueFlags = (tree) =>
  tree.flatMap((command) =>
    command.options
      .filter(({ required }) => required)
      .map((option) => ({ command, option, name: `${nameOf(command)} ${option.long ?? option.short}` })),
  )
const flags = valueFlags(commands)

const NAMES_THINGS =
  /--(file|(\w+-)?config|topics?|groups?|user|client-id|ip|hosts?|partitions?|data-dir|table|owner|mechanism) |<(\w+=|numbers|ids|brokers|patterns|services|checks)/
/** These name something too, but their command has room for only one. */
const SINGLE = [
  /^(topic )?produce --(topic|partition)$/,
  /^(topic |perf )?consume --group$/,
  /^topic (create|alter) --partitions$/,
  /^(transaction abort|(group|connector) skip|dlq resend) /,
  /^deploy [\w-]+ --host$/,
  /^(schema types --file|restore --data-dir|acl check --host|token create --owner)$/,
]
/** These run until they are stopped, or print a format of their own. */
const WITHOUT_OUTPUT = /^((\w+ )?start|demo|mirror|sql test|schema types|wire \w+|completion)$/
const OFFLINE =
  /^(start|init|deploy [\w-]+|sql test|restore|recover|backup probe|security \w+|log dump|wire \w+|profile list|completion|version)$/

it('lets every flag that names things add to them, and says so in its help', () => {
  expect(flags.length).toBeGreaterThan(900)
  const dropping = flags.filter(
    ({ option, name }) =>
      NAMES_THINGS.test(option.flags) && !isRepeatable(option) && !SINGLE.some((one) => one.test(name)),
  )
  expect(dropping.map(({ name }) => name)).toEqual([])
  const mislabelled = flags.filter(
    ({ option }) =>
      !option.hidden && !option.variadic && isRepeatable(option) !== /repeatable/.test(option.description),
  )
  expect(mislabelled.map(({ name }) => name)).toEqual([])
})

it('keeps both values of every repeated flag, or warns that it keeps the last', () => {
  const samples = [
    ['1', '2'],
    ['4096', '8192'],
    ['1s', '2s'],
    ['a=x:1', 'b=x:1'],
    ['a', 'b'],
    ['10.0.0.1', '10.0.0.2'],
    ['a:1', 'b:1'],
    ['read', 'write'],
    ['rest', 'sql'],
    ['disk', 'hosts'],
    ['utf-8', 'latin1'],
    ['a:0=1', 'b:0=2'],
    ['SCRAM-SHA-256', 'SCRAM-SHA-512'],
    ['A'.repeat(22), 'Q'.repeat(22)],
  ]
  const accepts = (option, text) => {
    try {
      option.parseArg?.(text, undefined)
      return true
    } catch {
      return false
    }
  }
  const { program, result } = build()
  for (const { command, option, name } of valueFlags(walk(program))) {
    const [first, second] =
      option.argChoices ??
      samples.find((pair) => pair.every((text) => accepts(option, text))) ??
      expect.fail(`No sample for ${name}`)
    if (second === undefined) continue
    const give = (text) => {
      const before = result().errors.length
      command.parseOptions([option.long ?? option.short, text])
      return { value: command.getOptionValue(option.attributeName()), errors: result().errors.slice(before) }
    }
    command.setOptionValue(option.attributeName(), undefined)
    give(first)
    const both = give(second)
    command.setOptionValue(option.attributeName(), undefined)
    const last = give(second)

    expect(last.errors, name).toBe('')
    expect(both.errors, name).toMatch(isRepeatable(option) ? /^$/ : /only its last value/)
    if (isRepeatable(option)) expect(both.value, name).not.toEqual(last.value)
    else expect(both.value, name).toEqual(last.value)
  }
})

it('gives every command the same connection and output flags', () => {
  for (const command of commands.filter(runs)) {
    const name = nameOf(command)
    // The mirror has two clusters, and these flags for each.
    const connection = name.startsWith('mirror')
      ? ['--from', '--from-config', '--from-profile', '--to', '--to-config', '--to-profile']
      : ['--bootstrap', '--bootstrap-server', '--command-config', '--profile']
    const wanted = [
      ...(OFFLINE.test(name) ? [] : connection),
      ...(WITHOUT_OUTPUT.test(name) ? [] : ['--output', '--json']),
    ]
    expect(
      wanted.filter((long) => !find(command, long)),
      name,
    ).toEqual([])
    if (!WITHOUT_OUTPUT.test(name))
      expect(find(command, '--output'), name).toMatchObject({
        short: '-o',
        argChoices: expect.arrayContaining(['json']),
      })
  }
})

it('reads the same units in every size and duration', () => {
  const sizes = flags.filter(({ option }) => /<(bytes|rate|size)>|-(size|bytes) /.test(option.flags))
  const durations = flags.filter(({ option }) =>
    /<(duration|ms|seconds|minutes)>|(timeout|duration|-ms) /.test(option.flags),
  )
  expect(Math.min(sizes.length, durations.length)).toBeGreaterThan(5)
  for (const { option, name } of sizes) {
    expect(
      ['7', '2MB', '1.5KiB', '1Mi'].map((text) => option.parseArg(text)),
      name,
    ).toEqual([7, 2e6, 1_536, 2 ** 20])
    expect(option.parseArg('1M'), name).toBe(option.long === '--throttle' ? 2 ** 20 : 1e6)
    expect(() => option.parseArg('1X'), name).toThrow('MiB')
  }
  for (const { option, name } of durations) {
    expect(option.parseArg('1h30m'), name).toBe(option.flags.includes('<minutes>') ? 90 : 5_400_000)
    expect(() => option.parseArg('1y'), name).toThrow('ms, s, m, h, d and w')
  }
})

it('has an example for every command, which that command accepts', async () => {
  expect(Object.keys(EXAMPLES).sort()).toEqual(['', ...commands.filter(runs).map(nameOf)].sort())
  for (const command of commands.filter((one) => runs(one) || one.parent === null))
    for (const example of listExamples(command))
      expect(await parse(example.slice('sluice '.length)), example).toMatchObject({
        name: nameOf(command) || expect.any(String),
        errors: '',
      })
})

it('groups the help, and ends it with examples', () => {
  const { program, result } = build()
  program.outputHelp()
  expect(result().output).toMatch(/\nServices:\n {2}console .*\n {2}registry .*\n {2}schema /)
  expect(result().output).not.toContain('\nCommands:')
  program.commands.find((one) => one.name() === 'quota').outputHelp()
  expect(result().output).toMatch(/\nExamples:\n( {2}sluice quota .*\n){3}$/)
})

it.each([
  ['topic list --json', { output: 'json' }, ''],
  ['consume a -o beginning -o json', { output: 'json', offset: 'beginning' }, ''],
  ['consume a -o 1 --offset 2', { offset: '2' }, '--offset'],
  ['topic list --bootstrap a:1 --brokers b:1', { bootstrap: 'b:1' }, '--brokers'],
  ['--profile a topic list --profile b', { profile: 'b' }, ''],
  ['sql --profile a start', { profile: 'a' }, ''],
  ['start --set a=secret --set a=other', { set: { a: 'other' } }, '--set a'],
  ['start --with sql --with registry', { with: ['registry', 'sql'] }, ''],
  ['mirror --topics a --topics b,c', { topics: 'a,b,c' }, ''],
])('parses %s', async (line, expected, overridden) => {
  const errors = overridden && `Warning: ${overridden} is given more than once; only its last value is used\n`
  expect(await parse(line)).toMatchObject({ flags: expected, errors })
})

it.each(['=1', 'a'])('refuses --set %s', (pair) =>
  expect(parse(`start --set ${pair}`)).rejects.toThrow('expected key=value'),
)
