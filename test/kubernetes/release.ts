/** The `helm` and `kubectl` command lines, for the release `sluice` in one namespace. */
import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { execute, type Launched, launch } from '../support/processes.ts'
import { until } from '../support/wait.ts'

const CHART = resolve(import.meta.dirname, '../../deploy/helm/sluice')
const IMAGE = 'local/sluice:test'
const TIMEOUT_MS = 600_000

/** The node's address in the cluster's own network namespace. */
export const HOST = '10.244.0.1'
export const SMALL = { requests: { cpu: '100m', memory: '512Mi' }, limits: { memory: '512Mi' } }

/** Polls slowly, because each attempt starts a process. */
export function eventually(what: string, isDone: () => Promise<boolean>): Promise<unknown> {
  return until(what, TIMEOUT_MS, isDone, 2_000)
}

export class Release {
  readonly #namespace: string

  constructor(namespace: string) {
    this.#namespace = namespace
  }

  /** Creates the namespace, which admits only pods of the restricted security level. */
  static async create(namespace: string): Promise<Release> {
    const release = new Release(namespace)
    await release.kubectl('create', 'namespace', namespace)
    await release.kubectl('label', 'namespace', namespace, 'pod-security.kubernetes.io/enforce=restricted')
    await assert.rejects(
      release.kubectl(
        'create',
        'job',
        'unrestricted',
        `--image=${IMAGE}`,
        '--dry-run=server',
        '--warnings-as-errors',
      ),
      /restricted/,
    )
    return release
  }

  helm(...args: string[]): Promise<string> {
    return this.#run('helm', args)
  }

  kubectl(...args: string[]): Promise<string> {
    return this.#run('kubectl', args)
  }

  /** Installs or upgrades, and by default resolves when all pods are ready. */
  deploy(values: object, flags = ['--wait'], chart = CHART): Promise<string> {
    const json = JSON.stringify({ image: IMAGE, ...values })
    const options = ['--install', ...flags, `--timeout=${TIMEOUT_MS}ms`]
    return this.helm('upgrade', 'sluice', chart, ...options, '--set-json', json)
  }

  /** Runs the notes' command that forwards a port of this Service, until the caller ends it. */
  async forward(service: string): Promise<Launched> {
    const [command] = new RegExp(`kubectl .* port-forward service/${service} \\d+`).exec(
      await this.helm('get', 'notes', 'sluice'),
    )
    const forward = launch(command.split(' '))
    await forward.line(/^Forwarding from/)
    return forward
  }

  sluice(...args: string[]): Promise<string> {
    return this.kubectl('exec', 'sluice-0', '--container', 'broker', '--', 'sluice', ...args)
  }

  untilHealthy(): Promise<unknown> {
    return eventually('the cluster is healthy', () =>
      this.sluice('cluster', 'health').then(Boolean, () => false),
    )
  }

  shell(script: string): Promise<string> {
    return this.kubectl('exec', 'sluice-0', '--container', 'broker', '--', 'bash', '-euc', script)
  }

  uninstall(): Promise<string> {
    return this.helm('uninstall', 'sluice', '--wait', '--cascade=foreground')
  }

  createSecret(name: string, data: Record<string, string>): Promise<string> {
    const literals = Object.entries(data).map(([key, value]) => `--from-literal=${key}=${value}`)
    return this.kubectl('create', 'secret', 'generic', name, ...literals)
  }

  async get(...what: string[]) {
    return JSON.parse(await this.kubectl('get', ...what, '--output', 'json'))
  }

  async secret(name: string, key: string): Promise<string> {
    return Buffer.from((await this.get('secret', name)).data[key], 'base64').toString()
  }

  /** By pod: a text that changes when the pod is replaced, restarts or becomes unready. Null if it is not ready. */
  async brokerStates(): Promise<Record<string, string | null>> {
    const { items } = await this.get('pods', '--selector', 'app.kubernetes.io/component=broker')
    return Object.fromEntries(
      items.map(({ metadata, status }) => {
        const ready = status.conditions?.find(({ type, status }) => type === 'Ready' && status === 'True')
        const isReady = ready !== undefined && metadata.deletionTimestamp === undefined
        return [metadata.name, isReady ? `${metadata.uid} since ${ready.lastTransitionTime}` : null]
      }),
    )
  }

  async #run(program: string, args: string[]): Promise<string> {
    return await execute([program, '--namespace', this.#namespace, ...args])
  }
}
