/**
 * Three brokers, every service, a Streams application, and a mirror with its target broker, all with short expiry times.
 *
 * A restart resets a heap, so node 1 and the first instance of each service run from start to end. Nodes 2 and 3 are
 * restarted, and so are the second instances of the services that share their work.
 */
import { createWriteStream, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BrokerCluster } from '../../../cluster/support/broker-cluster.ts'
import { startBroker } from '../../../cluster/support/broker-process.ts'
import { freePort } from '../../../cluster/support/free-port.ts'
import { spawnService } from '../../../services/support.ts'
import { launch } from '../../../support/processes.ts'
import { setFlags, spawnSluice } from '../../../support/sluice.ts'

export const CONSOLE_USER = { username: 'ada', password: 'soak' }

const START_MS_MAX = 120_000
const NODES = [1, 2, 3]
const RESTARTED_NODES = [2, 3]
const RESTARTED_SERVICES = ['registry', 'connect', 'sql', 'streams']

const SHORT_LIVED = {
  'log.retention.ms': '300000',
  'log.retention.check.interval.ms': '15000',
  'log.roll.ms': '120000',
  'log.segment.delete.delay.ms': '1000',
  'log.cleaner.delete.retention.ms': '120000',
  'offsets.retention.minutes': '2',
  'offsets.retention.check.interval.ms': '15000',
  'offsets.topic.num.partitions': '3',
  'producer.id.expiration.ms': '120000',
  'producer.id.expiration.check.interval.ms': '15000',
  'transactional.id.expiration.ms': '120000',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '15000',
  'transaction.state.log.num.partitions': '3',
  'connections.max.idle.ms': '60000',
  'metadata.log.max.record.bytes.between.snapshots': '32768',
  'metadata.log.max.snapshot.interval.ms': '120000',
}

/** The console has sessions only on a listener with SASL. */
const LOGIN_LISTENER = {
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.login.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required user_${CONSOLE_USER.username}="${CONSOLE_USER.password}";`,
}

export class Deployment {
  /** The processes that are never restarted, by name. */
  readonly survivors = new Map()
  /** The directories whose files are counted, by name. */
  readonly directories = new Map<string, string>()
  /** The URL of each service's first instance. */
  readonly urls: Record<string, string> = {}
  readonly unexpectedExits: string[] = []
  readonly sinkDirectory: string
  bootstrap: string
  targetBootstrap: string

  readonly #root: string
  readonly #secondInstances = new Map()
  readonly #stopped = new WeakSet()
  #cluster: BrokerCluster
  #loginBootstrap: string

  constructor(root: string) {
    this.#root = root
    this.sinkDirectory = join(root, 'sinks')
    mkdirSync(this.sinkDirectory)
    mkdirSync(join(root, 'logs'))
  }

  async startBrokers(): Promise<void> {
    const freeAddresses = () => Promise.all(NODES.map(async () => `127.0.0.1:${await freePort()}`))
    const plain = await freeAddresses()
    const login = await freeAddresses()
    this.bootstrap = plain.join()
    this.#loginBootstrap = login.join()

    const keyFile = join(this.#root, 'backup.key')
    writeFileSync(keyFile, Buffer.alloc(32, 'soak').toString('base64'), { mode: 0o600 })
    this.#cluster = await BrokerCluster.start({
      places: NODES.map((node) => ({ dataDirectory: this.#directory(`node-${node}`) })),
      settings: {
        ...SHORT_LIVED,
        ...LOGIN_LISTENER,
        'object.store.url': `file://${this.#directory('bucket')}`,
        'backup.enable': 'true',
        'backup.key.file': keyFile,
        'backup.retention.ms': '300000',
      },
      settingsOf: (node) => ({ listeners: `PLAINTEXT://${plain[node - 1]},LOGIN://${login[node - 1]}` }),
    })
    for (const node of NODES) this.#watchNode(node)
    this.survivors.set('node-1', this.#cluster.node(1).process)

    const target = await startBroker({ dataDirectory: this.#directory('target'), settings: SHORT_LIVED })
    this.targetBootstrap = target.bootstrap
    this.#watch('target', target.process, target.errors())
    this.survivors.set('target', target.process)
  }

  /** The topic `events` must exist. */
  async startServices(): Promise<void> {
    for (const service of ['registry', 'rest', 'connect', 'sql', 'console', 'streams', 'mirror']) {
      const { child, url } = await this.#startInstance(service, `${service}-1`)
      this.survivors.set(`${service}-1`, child)
      this.urls[service] = url
    }
    for (const service of RESTARTED_SERVICES) await this.#startSecondInstance(service)
  }

  /** Restarts one node and one service instance. In eight turns, each is both killed and shut down gracefully. */
  async restart(turn: number): Promise<string> {
    const node = RESTARTED_NODES[turn % RESTARTED_NODES.length]
    const service = RESTARTED_SERVICES[turn % RESTARTED_SERVICES.length]
    const signal = (turn + Math.floor(turn / RESTARTED_SERVICES.length)) % 2 === 0 ? 'SIGKILL' : 'SIGTERM'

    this.#stopped.add(this.#cluster.node(node).process)
    await this.#cluster.kill(node, signal)
    await this.#cluster.startNode(node, undefined, START_MS_MAX)
    this.#watchNode(node)

    const instance = this.#secondInstances.get(service)
    this.#stopped.add(instance.child)
    await instance.kill(signal)
    await this.#startSecondInstance(service)
    return `node-${node} and ${service}-2 after ${signal}`
  }

  async #startSecondInstance(service: string): Promise<void> {
    this.#secondInstances.set(service, await this.#startInstance(service, `${service}-2`))
  }

  async #startInstance(service: string, name: string) {
    const instance = await this.#spawn(service, name)
    this.#watch(name, instance.child, instance.stderr())
    return instance
  }

  async #spawn(service: string, name: string) {
    const { registry, connect, sql } = this.urls
    const start = (configs: Record<string, string>, bootstrap = this.bootstrap) =>
      spawnService(service, [bootstrap], ...setFlags(configs))

    switch (service) {
      case 'registry':
        return start({})
      case 'rest':
        return start({ 'schema.registry.url': registry, 'consumer.instance.timeout.ms': '60000' })
      case 'connect':
        return start({
          'schema.registry.url': registry,
          'allowed.directories': this.sinkDirectory,
          'offset.storage.partitions': '2',
          'status.storage.partitions': '2',
        })
      case 'sql':
        return start({
          'ksql.schema.registry.url': registry,
          'ksql.connect.url': connect,
          'ksql.streams.state.dir': this.#directory(name),
        })
      case 'console':
        return start(
          {
            'kafka.security.protocol': 'SASL_PLAINTEXT',
            'kafka.sasl.mechanism': 'PLAIN',
            'schema.registry.url': registry,
            'connect.url': connect,
            'sql.url': sql,
          },
          this.#loginBootstrap,
        )
      case 'streams': {
        const program = join(import.meta.dirname, 'streams-app.ts')
        const application = launch([process.execPath, program, this.bootstrap, this.#directory(name)])
        await application.line(/^started/)
        return application
      }
      case 'mirror': {
        const clusters = ['--from', this.bootstrap, '--to', this.targetBootstrap]
        const mirror = spawnSluice(['mirror', ...clusters, '--topics', 'events', '--listen', '127.0.0.1:0'])
        await mirror.line(/^listening on/)
        return mirror
      }
    }
  }

  #directory(name: string): string {
    const path = join(this.#root, name)
    mkdirSync(path, { recursive: true })
    this.directories.set(`${name}/`, path)
    return path
  }

  #watchNode(node: number): void {
    const broker = this.#cluster.node(node)
    this.#watch(`node-${node}`, broker.process, broker.errors())
  }

  /** Keeps the process's log, and reports an exit that `restart` did not cause. */
  #watch(name: string, child, earlierLog: string): void {
    const log = createWriteStream(join(this.#root, 'logs', `${name}.log`), { flags: 'a' })
    log.write(earlierLog)
    child.stderr.pipe(log)

    child.once('exit', (code, signal) => {
      if (this.#stopped.has(child)) return
      this.unexpectedExits.push(`${name} exited with ${code ?? signal}`)
      console.log(this.unexpectedExits.at(-1))
    })
  }
}
