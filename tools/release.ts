/**
 * `npm run release` checks one clean commit, and writes its packages to release/COMMIT/. It publishes nothing.
 * A second run on the same commit continues with the first step that has not passed.
 * `npm run release -- STEP...` runs only the named checks, which a later run then skips.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

export interface Step {
  readonly name: string
  /** For bash. `$PACKAGES` is the directory for the results. */
  readonly command: string
}

const SEED_STEPS = 8
const SEEDS_PER_STEP = 250
/** Above the fixed seeds and those that CI derives. */
const SEED_MIN = 1_100_000_000
const FAILED_LOG = /\.failed-\d+\.log$/

const faultScenarios = (seed: number): string[] => [
  'leader-moves',
  `kafkajs-crashes --freezes 20 --power-cuts 20 --link-cuts 8 --restarts 6 --seed ${seed}`,
  `majority-restart --rounds 50 --seed ${seed}`,
  'cluster-power-cut --rounds 20',
  `chaos --seed ${seed}`,
  `net-split --seed ${seed}`,
  `broken-links --seed ${seed}`,
  'kill-loop',
  'shared-address',
  'sick-nodes',
  'transfers',
  'day-two',
]

const PACK = `
rm -rf "$PACKAGES" && mkdir "$PACKAGES"
if git ls-files --others --ignored --exclude-standard bin docs examples monitoring | grep .; then
  echo "Git ignores these files, but npm would pack them. Remove them." >&2
  exit 1
fi
npm pack --pack-destination "$PACKAGES"
npm run pack:client -- --pack-destination "$PACKAGES"
npm run pack:kafkajs -- --pack-destination "$PACKAGES"
version=$(node --print "require('./package.json').version")
# Helm gives the chart the name of the npm package.
"$(.ci/helm)/helm" package deploy/helm/sluice --destination "$PACKAGES/chart"
node tools/sbom.ts >"$PACKAGES/sluice-$version.cdx.json"
node tools/sbom.ts --image >"$PACKAGES/sluice-$version-image.cdx.json"
cd "$PACKAGES" && sha256sum -- *.tgz chart/*.tgz *.cdx.json >SHA256SUMS`

export function stepsOf(commit: string): Step[] {
  const firstSeed = SEED_MIN + Number.parseInt(commit.slice(0, 7), 16)
  return [
    { name: 'ci', command: '.ci/run' },
    { name: 'nightly', command: '.ci/run nightly' },
    ...faultScenarios(firstSeed).map((scenario) => ({
      name: scenario.split(' ')[0],
      command: `npm run faults -- ${scenario}`,
    })),
    ...Array.from({ length: SEED_STEPS }, (_, index) => ({
      name: `seeds-${index + 1}`,
      command: `npm run simulate -- --seeds ${SEEDS_PER_STEP} --from ${firstSeed + index * SEEDS_PER_STEP}`,
    })),
    { name: 'pack', command: PACK },
  ]
}

/** The last step packs, so it runs only after all the others. */
export function selectSteps(steps: readonly Step[], names: readonly string[]): Step[] {
  const checks = steps.slice(0, -1)
  return names.map((name) => {
    const step = checks.find((one) => one.name === name)
    if (step !== undefined) return step
    throw new Error(`Unknown check "${name}". The checks are: ${checks.map((one) => one.name).join(' ')}`)
  })
}

function cleanCommit(checkout: string): string {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { cwd: checkout, encoding: 'utf8' }).trimEnd()
  const changes = git('status', '--porcelain')
  if (changes !== '')
    throw new Error(`A release needs a clean checkout. Commit or remove these changes:\n${changes}`)
  return git('rev-parse', 'HEAD')
}

/** Returns the directory with the packages. */
export function release(checkout: string, plan: (commit: string) => Step[] = stepsOf): string {
  const commit = cleanCommit(checkout)
  const directory = join(checkout, 'release', commit.slice(0, 12))
  const packages = join(directory, 'packages')
  mkdirSync(directory, { recursive: true })

  for (const { name, command } of plan(commit)) {
    const marker = join(directory, `${name}.passed`)
    if (existsSync(marker)) {
      console.log(`${name}: passed earlier`)
      continue
    }

    console.log(`${name}: running`)
    const log = join(directory, `${name}.log`)
    const { status } = spawnSync(
      'bash',
      ['-c', 'set -o pipefail; bash -euc "$1" 2>&1 | tee "$2"', 'bash', command, log],
      {
        cwd: checkout,
        env: { ...process.env, PACKAGES: packages },
        stdio: ['ignore', 'inherit', 'inherit'],
      },
    )
    try {
      if (status !== 0) {
        // A fault that depends on timing may not recur, so a later run must not overwrite its log.
        const kept = join(directory, `${name}.failed-${Date.now()}.log`)
        renameSync(log, kept)
        throw new Error(
          `The step ${name} did not pass. Find the cause in ${kept}. If it is not in the code, run this command again to continue.`,
        )
      }
      if (cleanCommit(checkout) !== commit)
        throw new Error(`The checkout left commit ${commit} during the step ${name}`)
    } catch (error) {
      rmSync(packages, { recursive: true, force: true })
      throw error
    }
    writeFileSync(marker, '')
  }

  for (const name of readdirSync(directory).filter((one) => FAILED_LOG.test(one)))
    console.warn(
      `Warning: a step passed only after it had failed. Read ${join(directory, name)} before you publish.`,
    )
  return packages
}

if (import.meta.main) {
  const checkout = resolve(import.meta.dirname, '..')
  const names = process.argv.slice(2)
  try {
    if (names.length === 0) console.log(`The release is in ${release(checkout)}`)
    else release(checkout, (commit) => selectSteps(stepsOf(commit), names))
  } catch (error) {
    console.error((error as Error).message)
    process.exitCode = 1
  }
}
