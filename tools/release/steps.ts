/** The steps of a release. */
import { createHash } from 'node:crypto'

/**
 * Two steps that use the same one never overlap:
 * - `bridge`: the network namespaces of the fault scenarios, which have fixed names.
 * - `mounts`: a container or a mount namespace keeps a file system mounted whose power another step cuts.
 */
export type Resource = 'bridge' | 'mounts'

export interface Step {
  readonly name: string
  /** For bash, in a clone of the commit. `$RESULTS` is the release's directory, and `$PACKAGES` that for the packages. */
  readonly command: string
  readonly uses?: readonly Resource[]
  /** `background` for a step that only computes, and takes the time that others leave. `alone` for one that allows no other kind beside it. */
  readonly runs?: 'alone' | 'background'
  /** The step need not run if `.ci/run` has noted all of these for the commit. */
  readonly ciNotes?: readonly string[]
  /** The step runs again after any commit. The others run again only if the code has changed. */
  readonly readsDocs?: boolean
  /** The step starts only when every step before it has passed. */
  readonly isFinal?: boolean
}

export const SEED_COUNT = 600
/** Above the fixed seeds and those that CI derives, and below 2^31. */
const SEED_MIN = 1_100_000_000
const SEED_RANGE = 1_000_000_000

const PACK = `
rm -rf "$PACKAGES" && mkdir "$PACKAGES"
npm pack --pack-destination "$PACKAGES"
npm run pack:client -- --pack-destination "$PACKAGES"
npm run pack:kafkajs -- --pack-destination "$PACKAGES"
version=$(node --print "require('./package.json').version")
# Helm gives the chart the name of the npm package.
"$(.ci/helm)/helm" package deploy/helm/sluice --destination "$PACKAGES/chart"
node tools/sbom.ts >"$PACKAGES/sluice-$version.cdx.json"
node tools/sbom.ts --image >"$PACKAGES/sluice-$version-image.cdx.json"
cd "$PACKAGES" && sha256sum -- *.tgz chart/*.tgz *.cdx.json >SHA256SUMS`

const INSTALL = `
git ls-files -z docs | xargs -0 cat >manual.txt
npm run faults -- end-to-end --mode nodes --file manual.txt --packages "$PACKAGES"`

/** From the version and not the commit, so that a fix meets the seeds that have failed. */
export function firstSeedOf(version: string): number {
  return SEED_MIN + (createHash('sha256').update(version).digest().readUInt32BE() % SEED_RANGE)
}

function scenario(command: string, ...uses: Resource[]): Step {
  return { name: command.split(' ')[0] as string, command: `npm run faults -- ${command}`, uses }
}

/** Only the stages `simulation` and `integration` run more tests with `ALL_TESTS=1`. */
function ciStep(version: string, name: string, stages: readonly string[], runsAll: boolean): Step {
  return {
    name,
    command: `ALL_TESTS=${Number(runsAll)} COMMIT_SEED=${version} .ci/run ${stages.join(' ')}`,
    ciNotes: stages.map((stage) => (runsAll ? `${stage} with ALL_TESTS` : stage)),
  }
}

/** In the order of their start. The longest come first, so that no core idles at the end. */
export function stepsOf(version: string): Step[] {
  const seed = firstSeedOf(version)
  const whole = (stage: string): Step => ciStep(version, stage, [stage], true)
  return [
    { ...ciStep(version, 'ci', ['check', 'unit', 'cluster', 'processes'], false), runs: 'alone' },
    { ...whole('integration'), runs: 'alone' },
    {
      name: 'seeds',
      command: `npm run simulate -- --seeds ${SEED_COUNT} --from ${seed} --results "$RESULTS/seeds.json"`,
      runs: 'background',
    },
    { ...whole('simulation'), runs: 'background' },
    { ...whole('nightly'), uses: ['mounts'] },
    // Under another step's load, the clients' timeouts would become part of the outcomes.
    { name: 'applications', command: 'npm run interop -- applications', runs: 'alone' },
    scenario('leader-moves'),
    scenario(`net-split --seed ${seed}`, 'bridge'),
    scenario(
      `kafkajs-crashes --freezes 20 --power-cuts 20 --link-cuts 8 --restarts 6 --seed ${seed}`,
      'bridge',
      'mounts',
    ),
    scenario('shared-address', 'bridge'),
    scenario(`broken-links --seed ${seed}`, 'bridge'),
    scenario('day-two', 'bridge', 'mounts'),
    scenario(`majority-restart --rounds 50 --seed ${seed}`),
    scenario('cluster-power-cut --rounds 20', 'mounts'),
    scenario('sick-nodes', 'mounts'),
    scenario('kill-loop'),
    scenario(`chaos --seed ${seed}`),
    scenario('transfers'),
    {
      name: 'docs',
      command:
        'npm run --silent build && npx vitest run test/docs test/tools/config-reference test/services/sql/reference test/cli/kafka-tools',
      runs: 'alone',
      readsDocs: true,
    },
    {
      name: 'seed-failures',
      command: 'node tools/release/seed-failures.ts "$RESULTS/seeds.json" | tee "$RESULTS/seeds.md"',
      readsDocs: true,
      isFinal: true,
    },
    { name: 'pack', command: PACK, readsDocs: true, isFinal: true },
    { name: 'install', command: INSTALL, readsDocs: true, isFinal: true },
  ]
}
