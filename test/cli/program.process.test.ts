/** Runs the built CLI against a broker process. */

import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type BrokerProcess, startBroker } from '../cluster/support/broker-process.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { launch, tryExecute } from '../support/processes.ts'
import { PROGRAM, sluiceCommand } from '../support/sluice.ts'

/** What a command that succeeds may say. `test/cli/safeguards` checks the losses and the reversals. */
const EXPECTED_NOTES =
  /^(\d+ records? sent|To undo this|Warning: (topic \S+ did not exist|(in|from) (topic|partition)|group \S+ (skips|loses|gets)|this commits|offset \d+ is|\S*retention\S+ means)).*\n/gm

let broker: BrokerProcess

beforeAll(async () => {
  broker = await startBroker({ settings: { 'num.partitions': '2' } })
})

afterAll(() => broker.close())

function run(words: readonly string[], input = '') {
  return tryExecute(sluiceCommand(words), {
    env: { ...process.env, SLUICE_BOOTSTRAP: broker.bootstrap },
    input,
  })
}

async function sluice(words: string, input = ''): Promise<string> {
  const { code, stdout, stderr } = await run(words.split(' '), input)
  expect(stderr.replace(EXPECTED_NOTES, '')).toBe('')
  expect(code).toBe(0)
  return stdout
}

/** Runs a bash script in which `sluice` is the built program. */
async function bash(script: string): Promise<{ stdout: string; stderr: string }> {
  const env = { ...process.env, SLUICE_BOOTSTRAP: broker.bootstrap, NODE: process.execPath, PROGRAM }
  const command = ['bash', '-c', `sluice() { "$NODE" "$PROGRAM" "$@"; }\n${script}`]
  const { code, stdout, stderr } = await tryExecute(command, { env })
  expect(code, stderr).toBe(0)
  return { stdout, stderr }
}

describe('in a shell', () => {
  it('consume leaves its group when the pipe closes', async () => {
    const { stdout, stderr } = await bash(`
      seq 100000 | sluice produce piped -p 0 2>/dev/null
      sluice consume piped -g piped | head -1
      echo "\${PIPESTATUS[0]}"
      sluice group describe piped --summary -o jsonl`)
    const [first, code, summary] = stdout.split('\n')
    expect([first, code, stderr]).toEqual(['1', '0', ''])
    expect(JSON.parse(summary)).toMatchObject({ state: 'Empty', members: 0 })
    expect(JSON.parse(summary).lag).toBeGreaterThan(0)
  })

  it.runIf(hasPrerequisite('/dev/full', existsSync('/dev/full')))('a write error is one line', async () => {
    expect(
      await bash('echo a | sluice produce full 2>/dev/null; sluice consume full >/dev/full; echo $?'),
    ).toEqual({
      stdout: '1\n',
      stderr: expect.stringMatching(/^sluice: cannot write to standard output: ENOSPC.*\n$/),
    })
  })

  it('produce reports its count after Ctrl-C, though its input stays open', async () => {
    await sluice('topic create stopped')
    const { child, kill } = launch(sluiceCommand('produce stopped', broker.bootstrap))
    child.stdin.write('a\n')
    await sluice('consume stopped -b -F -n 1')
    const { code, stderr } = await kill('SIGINT')
    expect(code).toBe(130)
    expect(stderr).toBe('sluice: stopped by SIGINT\n1 record sent. To resume at line 2, use --skip 1.\n')
  })

  it('dies of the signal after its account, so that a shell ends its script too', async () => {
    const names = Array.from({ length: 300 }, (_, index) => `many-${index}`)
    const { child, kill } = launch(sluiceCommand(`topic create ${names.join(' ')} -p 1`, broker.bootstrap))
    await once(child.stdout, 'data')
    const { stderr } = await kill('SIGINT')
    expect(child.signalCode).toBe('SIGINT')
    expect(stderr).toMatch(
      /^sluice: stopped by SIGINT\n\d+ of 300 done.\n.*\nNot begun: .*many-299\nTo continue/,
    )
  })

  it('bash completes commands and values', async () => {
    const { stdout } = await bash(`
      eval "$(sluice completion bash)"
      tab() { COMP_WORDS=(sluice "$@"); COMP_CWORD=$#; _sluice sluice; echo "\${COMPREPLY[*]}"; }
      tab topic del
      tab produce t --acks =`)
    expect(stdout).toBe('delete delete-records\n0 1 -1 all\n')
  })

  it('bash completes through an alias, and quotes the names of groups', async () => {
    await sluice('topic create completed')
    await run(['group', 'reset', 'a $(b)', '-t', 'completed', '--to', 'earliest', '--execute'])
    const { stdout } = await bash(`
      shopt -s expand_aliases
      eval "$(sluice completion bash)"
      alias other=sluice
      tab() { COMP_WORDS=(other "$@"); COMP_CWORD=$#; _sluice other; echo "\${COMPREPLY[*]}"; }
      tab topic describe compl
      tab group describe a`)
    expect(stdout).toBe(String.raw`completed${'\n'}a\ \$\(b\)${'\n'}`)
  })

  it('--version prints the version of the package', async () => {
    const { version } = JSON.parse(readFileSync(resolve(PROGRAM, '../../package.json'), 'utf8'))
    expect(await sluice('--version')).toBe(`sluice ${version}\n`)
  })
})

describe('sluice topic', () => {
  it('creates, lists, describes, grows, alters and deletes', async () => {
    await sluice('topic create plants -p 3 -c retention.ms=1000')
    expect(JSON.parse(await sluice('topic list -o json'))).toContainEqual({
      topic: 'plants',
      partitions: 3,
      replicas: 1,
    })
    expect(await run('topic add-partitions plants 4 --execute'.split(' '))).toMatchObject({
      code: 0,
      stderr: '',
    })
    await sluice('topic alter plants --set cleanup.policy=compact --unset retention.ms --execute')
    const described = await sluice('topic describe plants')
    expect(described).toContain('cleanup.policy=compact')
    expect(described).not.toContain('retention.ms')
    expect(JSON.parse(await sluice('topic describe plants -o json'))).toHaveLength(4)
    await sluice('topic delete plants --execute')
    expect(await sluice('topic list')).not.toContain('plants')
  })

  it("uses the broker's defaults and accepts an existing topic with --if-not-exists", async () => {
    await sluice('topic create twice')
    await sluice('topic create twice --if-not-exists')
    expect(JSON.parse(await sluice('topic describe twice -o json'))).toHaveLength(2)
  })
})

describe('sluice produce and consume', () => {
  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'])(
    'round-trip lines with compression %s',
    async (codec) => {
      const lines = Array.from({ length: 500 }, (_, index) => `k${index}:line ${index} — ümlaut`)
      await sluice(
        `produce carried-${codec} --key-separator : --compression ${codec} --idempotent -H a=b`,
        lines.join('\n'),
      )
      const printed = await sluice(`consume carried-${codec} -b --format %k:%v|%h\\n`)
      expect(printed.trimEnd().split('\n').sort()).toEqual(lines.map((line) => `${line}|a=b`).sort())
    },
  )

  it('honour --offset, --timestamp, --partition and --max', async () => {
    await sluice('produce starts -p 1', 'a\nb\nc\nd')
    expect(await sluice('consume starts -p 1 --offset 2')).toBe('c\nd\n')
    expect(await sluice('consume starts -p 1 -b -n 2')).toBe('a\nb\n')
    expect(await sluice('consume starts -p 1 --timestamp 0 -n 1 -o jsonl')).toMatch(
      /"partition":1,"offset":0,.*"value":"a"/,
    )
    expect(await sluice('consume starts')).toBe('a\nb\nc\nd\n')
  })

  it('support tombstones and fixed keys', async () => {
    await sluice('produce stones -k same --null-on-empty', 'first\n\n')
    expect(await sluice('consume stones -b -o jsonl')).toMatch(/"key":"same","value":null/)
  })
})

describe('sluice group', () => {
  it('consumes in a group, shows lag, resets offsets and deletes the group', async () => {
    await sluice('produce grouped -p 0', '1\n2\n3')
    expect(await sluice('consume grouped -g readers -b')).toBe('1\n2\n3\n')
    await sluice('produce grouped -p 0', '4')
    expect(await sluice('group list')).toMatch(/readers +Empty/)
    const described = JSON.parse(await sluice('group describe readers -o json'))
    expect(described).toContainEqual(
      expect.objectContaining({ partition: 0, committedOffset: 3, logEndOffset: 4, lag: 1 }),
    )
    expect(await sluice('consume grouped -g readers')).toBe('4\n')
    await sluice('group reset readers -t grouped --to offset --value 2 -p 0 --execute')
    expect(await sluice('consume grouped -g readers')).toBe('3\n4\n')
    await sluice('group delete readers --execute')
    expect(await sluice('group list')).not.toContain('readers')
  })
})

describe('sluice config and cluster', () => {
  it('describe and alter topic and broker configs', async () => {
    await sluice('topic create tuned')
    await sluice('config alter tuned --set retention.ms=5000 --execute')
    expect(await sluice('config describe tuned')).toMatch(/retention.ms +5000 +topic/)
    await sluice('config alter 1 -t broker --set log.retention.ms=7000 --execute')
    expect(await sluice('config describe 1 -t broker')).toMatch(/log.retention.ms +7000 +dynamic broker/)
    await sluice('config alter 1 -t broker --unset log.retention.ms')
    const [node] = JSON.parse(await sluice('cluster info -o json'))
    expect(node).toMatchObject({ broker: 1, port: broker.port, controller: true })
  })
})

describe('sluice log dump', () => {
  it('prints batches and records, and reports the position of a corrupt batch', async () => {
    await sluice('produce dumped -p 0 -k key', 'value')
    const file = join(broker.dataDirectory, 'dumped-0', '00000000000000000000.log')
    expect(readdirSync(join(broker.dataDirectory, 'dumped-0'))).toContain('00000000000000000000.log')
    expect(await sluice(`log dump ${file} -o jsonl`)).toMatch(/"baseOffset":0,"lastOffset":0,"count":1/)
    expect(await sluice(`log dump ${file} --records -o jsonl`)).toMatch(/"key":"key","value":"value"/)
    const torn = await run(['log', 'dump', PROGRAM])
    expect(torn.code).toBe(1)
    expect(torn.stderr).toContain('incomplete or corrupt batch at byte 0')
  })

  it("takes a partition's directory, and decodes the metadata log", async () => {
    const directory = join(broker.dataDirectory, '__cluster_metadata-0')
    const rows = JSON.parse(await sluice(`log dump ${directory} --records -o json`))
    expect(rows.map((row) => row.decoded.type)).toEqual(
      expect.arrayContaining(['leaderChange', 'RegisterBrokerRecord']),
    )
  })
})

describe('sluice wire', () => {
  it('round-trips JSON lines and continues after an invalid line', async () => {
    const json =
      '{"api":"Heartbeat","version":0,"kind":"request","json":{"groupId":"g","generationId":1,"memberId":"m"}}'
    expect(await run(['wire', 'encode', '--strict'], `nonsense\n${json}\n`)).toMatchObject({
      code: 1,
      stderr: 'sluice: could not encode 1 line\n',
      stdout: expect.stringContaining('"hex"'),
    })
    const encoded = await sluice('wire encode', `${json}\nnonsense\n`)
    const [first = '', second = ''] = encoded.split('\n')
    expect(JSON.parse(first).hex).toBe('0001670000000100016d')
    expect(JSON.parse(second)).toHaveProperty('error')
    expect(JSON.parse(await sluice('wire decode', `${first}\n`)).json).toEqual({
      groupId: 'g',
      generationId: 1,
      memberId: 'm',
    })
  })
})

describe('failures', () => {
  it.each([
    [['topic', 'describe', 'nowhere'], 'topic nowhere'],
    [['topic', 'create', 'bad name'], 'contains one or more characters'],
    [['topic', 'create', 'x', '-c', 'retention.ms=abc'], 'Not a number of type LONG'],
    [['topic', 'alter', 'x'], 'nothing to change'],
    [['group', 'describe', 'nobody'], 'nobody'],
    [['consume', 'nowhere'], 'does not exist'],
    [['topic', 'list', '--bootstrap', '127.0.0.1:1'], 'is the broker running there?'],
    [['produce', 't', '-f', 'nope.txt'], 'sluice: cannot read nope.txt: no such file\n'],
    [['no-such-command'], 'unknown command'],
    [['topic', 'create', 'x', '-p', 'many'], 'non-negative integer'],
  ])('%j prints an error and exits with a non-zero code', async (words, sentence) => {
    const { code, stdout, stderr } = await run(words)
    expect(stderr).toContain(sentence)
    expect(code).toBeGreaterThan(0)
    expect(stdout).toBe('')
  })

  it('start reports an invalid config or a locked directory', async () => {
    const bad = await run(['start', '--set', 'log.retention.ms=abc'])
    expect(bad).toMatchObject({ code: 1, stderr: expect.stringContaining('Not a number of type LONG') })
    const busy = await run([
      'start',
      '--listen',
      `${broker.port}`,
      '--data-dir',
      `${broker.dataDirectory}/other`,
    ])
    expect(busy.stderr).toContain(`sluice: 127.0.0.1:${broker.port} is in use`)
    expect(busy.stderr).not.toContain('"level":40')
    const taken = await run(['start', '--listen', '127.0.0.1:0', '--data-dir', broker.dataDirectory])
    expect(taken).toMatchObject({ code: 1, stderr: expect.stringContaining('is used by another broker') })
  })
})
