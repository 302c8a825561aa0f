/** `npm run differential`: sends the same generated requests to Sluice and to a peer. See test/README.md. */
import { Command, InvalidArgumentError } from 'commander'
import { startCluster } from '../../src/embedded/testing.ts'
import { formatStep, signatureOf } from './report.ts'
import { runSequence, type Setup, type Step, sharedApis } from './sequence.ts'

const CONCURRENT_SEQUENCES = 6

interface Options {
  readonly peer: string
  readonly seed?: number
  readonly seeds?: number
  readonly steps: number
  readonly api?: readonly string[]
  readonly verbose?: boolean
}

function wholeNumber(min: number): (text: string) => number {
  return (text) => {
    if (!/^\d+$/.test(text) || Number(text) < min)
      throw new InvalidArgumentError(`Expected an integer of at least ${min}.`)
    return Number(text)
  }
}

function address(text: string): string {
  if (!/^[^/,]+:\d+$/.test(text)) throw new InvalidArgumentError('Expected HOST:PORT.')
  return text
}

async function main({
  peer,
  seed,
  seeds = seed === undefined ? 50 : 1,
  steps,
  api,
  verbose,
}: Options): Promise<void> {
  // Transactions name their partitions of the offsets topic, so it needs Kafka's default size.
  await using cluster = await startCluster({ configs: { 'offsets.topic.num.partitions': '50' } })
  const [sluice = ''] = cluster.bootstrap
  const shared = await sharedApis(sluice, peer)
  const unknown = api?.find((name) => !shared.some((entry) => entry.api.name === name))
  if (unknown !== undefined) throw new Error(`${unknown} is not an API that both brokers serve`)
  const setup: Setup = {
    sluice,
    peer,
    steps,
    apis: shared.filter((entry) => api?.includes(entry.api.name) ?? true),
  }

  const pending = Array.from({ length: seeds }, (_, index) => (seed ?? 1) + index).values()
  const covered = new Set<string>()
  const deliberate = new Map<string, number>()
  const failures: { seed: number; step: Step }[] = []
  let requests = 0
  const work = async (): Promise<void> => {
    for (const seed of pending) {
      for (const step of await runSequence(setup, seed)) {
        requests++
        covered.add(`${step.request.api.name} ${step.request.version}`)
        for (const { title } of step.deliberate) deliberate.set(title, (deliberate.get(title) ?? 0) + 1)
        if (step.unexpected.length > 0) failures.push({ seed, step })
        if (verbose) console.log(formatStep(step))
      }
    }
  }
  await Promise.all(Array.from({ length: CONCURRENT_SEQUENCES }, work))

  for (const [signature, [first, ...more]] of Map.groupBy(failures, ({ step }) => signatureOf(step)))
    if (first !== undefined)
      console.log(`${signature} (seed ${first.seed}, ${more.length} more)\n${formatStep(first.step)}\n`)
  for (const [title, count] of deliberate) console.log(`deliberate: ${title} (${count})`)
  const versions = setup.apis.flatMap((entry) => entry.versions).length
  console.log(
    `${seeds} seeds, ${requests} requests, ${covered.size} of ${versions} versions of ${setup.apis.length} APIs, ${failures.length} unexpected differences`,
  )
  if (failures.length > 0) process.exitCode = 1
}

await new Command('npm run differential --')
  .requiredOption('--peer <host:port>', 'a disposable single-node Kafka', address)
  .option('--seed <n>', 'the first seed (default: 1)', wholeNumber(0))
  .option('--seeds <n>', 'how many seeds to run (default: 50, or 1 with --seed)', wholeNumber(1))
  .option('--steps <n>', 'requests per seed', wholeNumber(1), 100)
  .option('--api <names...>', 'generate only these APIs')
  .option('--verbose', 'print every request and response')
  .action(main)
  .parseAsync()
  .catch((error: unknown) => {
    console.error(`The differential test could not run: ${error}`)
    process.exitCode = 2
  })
