/** Commands that destroy count first, ask only a person, change nothing in a dry run, and print the way back. */
import { describe, expect, it } from 'vitest'
import { person, startShop, undoCommands, withoutWaits } from './support.ts'

const BYTES = String.raw`\(about \d+ B\)`
const ALL = `20 records ${BYTES}; not read yet: 6 by group billing$`

async function startWithLogins() {
  const shop = await startShop()
  await shop.must('user create ada', 'secret')
  await shop.must('acl add ada --consumer --topic orders --group billing')
  await shop.must('acl add ada --operation write --topic ord --prefix --deny --host 10.0.0.1')
  return shop
}

describe.each([
  ['topic delete orders', `from topic orders, this deletes ${ALL}`, false],
  [
    'topic delete-records orders 0 7',
    `orders-0, this deletes 7 records ${BYTES}; not read yet: 3 by group billing$`,
    false,
  ],
  ['topic delete-records orders 1 -1', `orders-1, this deletes 10 records ${BYTES}$`, false],
  ['topic alter orders --set retention.ms=7', `from 7 d to 7 ms; this deletes up to ${ALL}`, true],
  ['config alter  -t broker --set log.retention.ms=1000', `in topic orders, retention .* up to ${ALL}`, true],
  [
    'config alter 1 -t broker --set log.retention.bytes=0',
    `to 7 d or 0 B per partition; .* up to ${ALL}`,
    true,
  ],
  ['config alter orders --append cleanup.policy=compact', `compaction starts.* up to ${ALL}`, true],
  ['group reset billing --to latest', `group billing skips 6 records ${BYTES} that it has not read`, true],
  ['group reset billing --offsets orders:0=none', `then skip 6 records ${BYTES} or repeat 4 records`, true],
  ['group delete-offsets billing -t orders', `then skip 6 records ${BYTES} or repeat 14 records`, true],
  ['perf consume orders -g billing', `commits for group billing, .* skip up to 6 records ${BYTES}`, true],
  ['group delete billing', 'group billing loses its position in topic orders', true],
  [
    'user delete ada',
    'user ada can no longer log in with its password for SCRAM-SHA-256 and SCRAM-SHA-512',
    false,
  ],
  ['acl remove ada --all', 'User:ada loses 4 ACLs, with 1 that deny access', true],
])('%s', (words, loss, isReversible) => {
  const warning = expect.stringMatching(new RegExp(`^Warning: .*${loss}`, 'm'))

  it('changes nothing in a dry run or after a refusal, and acts with --execute', async () => {
    const { world, sluice, state } = await startWithLogins()
    await world.advance(2_000)
    const before = await state()

    const dry = person('y')
    expect(await sluice(`${words} --dry-run`, dry)).toMatchObject({ exitCode: 0, errors: warning })
    const refusing = person('')
    const refused = await sluice(words, refusing)
    expect(refused).toMatchObject({ exitCode: 5, errors: warning })
    expect([dry.questions.length, refusing.questions.length, undoCommands(refused.errors)]).toEqual([
      0,
      1,
      [],
    ])
    expect(await state()).toEqual(before)

    const { errors, exitCode } = await sluice(`${words} --execute`)
    expect({ errors, exitCode }).toEqual({ errors: warning, exitCode: 0 })
    expect(await state()).not.toEqual(before)

    expect(undoCommands(errors).length > 0).toBe(isReversible)
    for (const undo of undoCommands(errors)) expect((await sluice(undo, person('y'))).exitCode).toBe(0)
    if (isReversible) expect(await state()).toEqual(before)
  })
})

it.each([
  'topic delete orders',
  'topic empty orders',
  'topic delete-records orders 0 7',
  'topic alter orders --set retention.ms=7',
  'group skip billing -p 0 --offset 4',
  'group delete-offsets billing -t orders',
  'group delete billing',
  'perf consume orders -g billing',
  'user delete ada',
  'acl remove ada --all',
])('%s changes nothing in a script without --execute, and fails', async (words) => {
  const { sluice, state } = await startWithLogins()
  const before = await state()
  // A script can have a terminal for its input and its errors.
  expect(await sluice(words, { ...person('y'), outputIsTerminal: false })).toMatchObject({
    exitCode: 5,
    errors: expect.stringMatching(
      /^Warning: .*nothing was changed. To do this, repeat the command with --execute\n$/s,
    ),
  })
  expect(await state()).toEqual(before)
})

it.each([
  'partition reassign orders --to 1,2 --exactly',
  'node drain 1',
  'topic delete -r ord.*',
  'group delete -r bill.*',
])('%s shows its plan to a script, and executes it after a yes', async (words) => {
  const { sluice, must } = await startShop({ nodes: 4 })
  await must('partition reassign orders --to 1,2,3 --exactly --execute')
  const state = async () => [
    (await must('topic describe')).output,
    (await must('group list')).output.match(/^\S+/gm),
  ]
  const before = await state()
  expect((await must(words)).errors).toContain('Nothing was changed. To execute this plan')
  await sluice(words, person('n'))
  expect(await state()).toEqual(before)

  const terminal = person('y')
  expect(await sluice(words, terminal)).toMatchObject({ exitCode: 0 })
  expect(terminal.questions).toHaveLength(1)
  expect(await state()).not.toEqual(before)
})

it('does not warn of a group that only `consume` has read with', async () => {
  const { must } = await startShop()
  const errorsOf = async (group: string) => (await must(`consume orders -b -g ${group} --max 1`)).errors
  expect([await errorsOf('own'), await errorsOf('own')]).toEqual(['', ''])
  expect([await errorsOf('billing'), await errorsOf('billing')]).toEqual(
    Array(2).fill(expect.stringContaining('Warning')),
  )
})

it('acts after a yes, and asks neither with --execute nor about a harmless config', async () => {
  const { sluice, must } = await startShop()
  await must('topic create empty')
  for (const [words, answers] of [
    ['topic delete-records orders 0 2', ['Yes']],
    ['topic delete-records orders 0 4 --execute', []],
    ['topic delete-records orders 0 3', ['y']],
    ['topic alter orders --set retention.ms=30d', []],
    ['topic delete empty', ['y']],
  ]) {
    const terminal = person(...answers)
    expect((await sluice(words, terminal)).exitCode, words).toBe(0)
    expect(terminal.questions, words).toHaveLength(answers.length)
  }
  expect((await must('consume orders --partition 0')).output).toBe('a record\n'.repeat(6))
})

it('warns, without a question, before it prints records as a group that has unread ones', async () => {
  const { sluice, must } = await startShop()
  expect((await must('consume orders -g billing --dry-run')).output).toBe('')
  const { output, errors } = await sluice('consume orders -g billing', person('n'))
  expect(output).toBe('a record\n'.repeat(6))
  expect(undoCommands(errors)).toEqual([['group', 'reset', 'billing', '--offsets', 'orders:0=4,1=10']])

  await must('group reset partial --offsets orders:0=10 --execute')
  const partial = await must('consume orders -g partial')
  expect(partial.errors).toMatch(/skip up to 10 records.*--offsets orders:0=10,1=none$/ms)
  for (const group of ['audit', 'fresh']) expect((await must(`consume orders -g ${group}`)).errors).toBe('')
})

it('warns before it reads as a group whose offsets come late or not at all', async () => {
  const { world, must } = await startShop()
  world.delay('OffsetFetch', { ms: 5_000, times: 1 })
  expect((await must('consume orders -g billing --dry-run')).errors).toContain('skip up to 6 records')

  world.fail('OffsetFetch', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1_000 })
  expect((await must('consume orders -g billing --dry-run')).errors).toContain('offsets could not be read')
})

it('counts what a reset skips in a partition without an offset, if the group reads the topic', async () => {
  const { must } = await startShop()
  await must('group reset partial --offsets orders:0=10 --execute')
  expect((await must('group reset partial -t orders --to latest --execute')).errors).toContain(
    'skips 10 records',
  )
  expect((await must('group reset fresh -t orders --to latest --execute')).errors).not.toContain('skips')
})

it('does not ask about a change that the cluster refuses', async () => {
  const { sluice } = await startShop()
  for (const words of [
    'topic alter orders --set retention.ms=7 --set segment.bytes=x',
    'topic delete nope',
    'topic delete-records orders 7 1 --dry-run',
    'group delete nope --dry-run',
    'acl remove nope --all --dry-run',
  ]) {
    const terminal = person('y')
    const { exitCode, errors } = await sluice(words, terminal)
    expect([exitCode, terminal.questions, errors], words).toEqual([
      words.includes('alter') ? 1 : 3,
      [],
      expect.stringMatching(/^sluice: /),
    ])
  }
})

it('keeps the old password of a user in a dry run, and asks before it replaces one', async () => {
  const { sluice, must } = await startShop()
  await must('user create ada --mechanism SCRAM-SHA-256', 'secret')
  const terminal = person('n')
  // The new password would replace that of the other mechanism too.
  const { exitCode } = await sluice('user alter ada --mechanism SCRAM-SHA-512 --generate-password', terminal)
  expect([exitCode, terminal.questions.length]).toEqual([5, 1])
  expect(await sluice('user alter ada --generate-password --dry-run')).toMatchObject({
    output: 'Would update user ada\n',
    errors: expect.stringContaining('user ada can no longer log in'),
  })
})

it.each([
  ['acl add ada --consumer --producer --topic orders'],
  ['quota set --user ada --default-client-id --produce 2MB --request 12.5'],
  ['quota remove --user ada --default-client-id'],
  ['config alter billing -t group --set consumer.session.timeout.ms=50000'],
  ['topic alter orders --unset segment.ms --set segment.bytes=1GB'],
  ['group reset billing --shift-by -2'],
  ['group reset fresh -t orders --to 3'],
  ['group reset partial -t orders --to 3'],
])('%s prints its reversal', async (words) => {
  const { sluice, must, state } = await startWithLogins()
  await must('quota set --user ada --default-client-id --produce 1MB')
  await must('topic alter orders --set segment.ms=1d')
  await must('group reset partial --offsets orders:1=5 --execute')
  const whole = async () => [
    await state(),
    withoutWaits((await must('group describe partial -o json')).output),
  ]
  const before = await whole()

  const commands = undoCommands((await must(words.replace(/^group .*/, '$& --execute'))).errors)
  expect(commands).not.toEqual([])
  for (const undo of commands) expect((await sluice(undo, person('y'))).exitCode).toBe(0)
  expect(await whole()).toEqual(before)
})

it('prints a reversal for the same cluster, in which names stay text', async () => {
  const { must } = await startShop()
  const name = "-it's $(x)"
  await must(['group', 'reset', '--execute', '--share', '-t', 'orders', '--to', '2', '--', name])
  const { errors } = await must(['group', 'delete', '--execute', '--bootstrap', 'node-1:9092', '--', name])
  expect(errors).toContain(
    String.raw`To undo this: sluice --bootstrap node-1:9092 group reset --share --offsets orders:0=2,1=2 -- '-it'\''s $(x)'`,
  )
  await must(undoCommands(errors)[0].toSpliced(4, 0, '--execute'))
  expect((await must('group list --type share')).output).toContain(name)
})

it('prints no secret in a reversal, and does not offer to delete one', async () => {
  const { must } = await startShop()
  await must('config alter 1 -t broker --set my.password=old')
  expect((await must('config alter 1 -t broker --set my.password=new')).errors).not.toMatch(/old|new|undo/)
})

describe('group reset', () => {
  const offsetsOf = async (must, flags) => {
    const { output, errors } = await must(`group reset billing -o json --dry-run ${flags}`)
    return [JSON.parse(output).map(({ offset }) => offset), errors.match(/offset -?\d+ is .*/g)]
  }

  it('shifts from the committed offsets, and says when it clamps one', async () => {
    const { must } = await startShop()
    expect(await offsetsOf(must, '--shift-by -3')).toEqual([[1, 7], null])
    expect(await offsetsOf(must, '--shift-by -5 -p 0')).toEqual([
      [0],
      ['offset -1 is before the start of orders-0, so the group gets offset 0'],
    ])
    expect(await offsetsOf(must, '--to 100000')).toEqual([
      [10, 10],
      [
        'offset 100000 is beyond the end of orders-0, so the group gets offset 10, and likewise for 1 other partition',
      ],
    ])
  })

  it.each([
    ['billing', 'say where to, with --to, --to-group, --shift-by or --offsets'],
    ['billing --shift-by 1h', 'expected a number of records'],
    ['billing --shift-by 1 --to 3', 'cannot be used with'],
    ['fresh -t orders --shift-by 1', 'no offsets to shift'],
    ['billing --offsets orders=3', 'expected TOPIC:PARTITION=OFFSET'],
    ['billing --offsets orders:0=x', 'expected a non-negative integer'],
    ['billing --offsets orders:0=1,0=2', 'names a partition twice'],
    ['billing --offsets orders:5=1', 'topic orders has no partition 5'],
    ['fresh --share --offsets orders:0=none', 'use sluice group delete-offsets'],
  ])('refuses %s', async (words, message) => {
    const { sluice } = await startShop()
    expect(await sluice(`group reset ${words}`)).toMatchObject({
      exitCode: message.includes('no partition') ? 3 : 1,
      errors: expect.stringContaining(message),
    })
  })
})

it('warns of a retention that seems to lack its unit', async () => {
  const { must } = await startShop()
  expect((await must('topic create a -c retention.ms=604800 -c retention.bytes=10')).errors).toBe(
    'Warning: retention.ms=604800 means 10 min; write a unit, as in 7d\nWarning: retention.bytes=10 means 10 B; write a unit, as in 10GB\n',
  )
  for (const [index, config] of ['ms=10m', 'ms=3600000', 'ms=-1', 'bytes=1kB'].entries())
    expect((await must(`topic create b${index} -c retention.${config}`)).errors).toBe('')
})

it('names the partitions of an unclean election, and holds none in a dry run', async () => {
  const { world, sluice, must } = await startShop({ nodes: 3 })
  await must('topic create single -p 3 -r 1')
  await world.kill(3)
  await world.advance(15_000)
  const elections = world.delay('ElectLeaders', { ms: 1 })
  expect(await sluice('partition elect-leader --unclean --dry-run')).toMatchObject({
    exitCode: 0,
    output: expect.stringMatching(/^TOPIC.*\nsingle +\d +would be elected\n$/),
    errors: expect.stringContaining('1 partition of topic single can lose the acknowledged records'),
  })
  expect((await sluice('partition elect-leader --unclean', person('n'))).exitCode).toBe(5)
  expect(elections.count).toBe(0)
})
