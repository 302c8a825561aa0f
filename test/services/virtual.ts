/**
 * Runs services against a simulated cluster, without sockets or real waiting.
 *
 * Each instance is a process on a host of its own. Time passes only while a test awaits one of the methods here or of the cluster.
 */
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { Client } from '../../src/client/client.ts'
import { Cluster } from '../../src/client/cluster.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { ServiceConfig } from '../../src/services/common/config.ts'
import type { ServiceWorld } from '../../src/services/common/world.ts'
import { CLIENT_PORT } from '../../src/simulation/simulated-node.ts'
import { untilPasses } from '../support/wait.ts'
import { httpClient } from './support.ts'
import { connectSocket, serveVirtually, virtualHttpClient } from './virtual/http.ts'
import { turnWithoutFileRequests, VirtualTime } from './virtual/time.ts'

const POLL_MS = 50

/** Collects lines such as `warn: Waiting for the cluster`. */
export function recordingLog(lines: string[], prefix = '') {
  const withoutBigInts = (_, value) => (typeof value === 'bigint' ? String(value) : value)
  const write = (level) => (message, fields) =>
    void lines.push(
      `${prefix}${level}: ${message}${fields ? ` ${JSON.stringify(fields, withoutBigInts)}` : ''}`,
    )
  const log = {
    debug() {},
    info: write('info'),
    warn: write('warn'),
    error: write('error'),
    child: () => log,
  }
  return log
}

class VirtualServices {
  readonly #time = new VirtualTime()
  /** By the host in a bootstrap address. The first also carries HTTP. */
  readonly #simulations = new Map()
  readonly #processes = []
  readonly #hooks
  #tester

  /** Every cluster takes the `hooks`. With `tls`, the services and clients connect to the first one with `ssl`. */
  constructor({ hooks = {}, tls = undefined, ssl = undefined }) {
    this.#hooks = hooks
    this.tls = tls
    this.connection = { bootstrap: ['kafka:9092'], ...(ssl && { ssl }) }
  }

  async open(options) {
    this.cluster = await this.addCluster('kafka', options)
    this.#tester = this.process('tester')
    this.world = this.#tester.world
    this.clock = this.world.clock
    return this
  }

  /** Starts another cluster, which services reach at `NAME:9092`. */
  async addCluster(name: string, options = {}) {
    const { cluster, simulation } = await openSimulation(options, turnWithoutFileRequests, this.#hooks)
    this.#simulations.set(name, simulation)
    this.#time.adopt(simulation)
    return cluster
  }

  simulation(name = 'kafka') {
    return this.#simulations.get(name)
  }

  /** Lets time pass until `work` settles. */
  run<T>(work: Promise<T> | (() => Promise<T>), limitMs?: number): Promise<T> {
    return this.#time.run(typeof work === 'function' ? work() : work, limitMs)
  }

  pass(ms: number) {
    return this.#time.pass(ms)
  }

  /** Lets time pass until `check` neither throws nor returns false, and returns its result. */
  until(check, limitMs = 120_000) {
    const time = { nowMs: () => this.#time.nowMs, step: () => this.pass(POLL_MS) }
    return untilPasses(time, String(check), limitMs, () => this.run(async () => check()))
  }

  /** Await its calls through `run`. */
  client(cluster = 'kafka') {
    return new Client(
      this.world.connect(cluster === 'kafka' ? this.connection : { bootstrap: [`${cluster}:9092`] }),
    )
  }

  /** Like `fetch`, but it resolves only when the whole body has arrived. */
  fetch = (url, { method = 'GET', headers = {}, body, signal = new AbortController().signal } = {}) =>
    this.run(async () => {
      const response = await this.world.http.open({ url, method, headers, body, signal })
      const bytes = await buffer(response.body)
      return new Response(bytes.length > 0 ? bytes : null, response)
    })

  /** Like `httpClient` of `support.ts`. */
  httpClient(url: string, headers = {}) {
    return httpClient(url, headers, this.fetch)
  }

  /** A connection from the test, for protocols and pauses that `fetch` cannot express. */
  socket(url: string) {
    const { hostname, port } = new URL(url)
    return connectSocket(this.#tester.network, hostname, Number(port))
  }

  /** Starts a mock server at `http://HOST:80`. `handle` is a request listener of `node:http`. */
  async serve(host: string, handle) {
    const process = this.process(host)
    await serveVirtually(process.network, createServer(handle), 80)
    return { ...process, url: `http://${host}:80` }
  }

  /**
   * Starts a service, such as `start(startRegistry, { 'kafkastore.topic': 'a' })`. To restart an instance, pass its `host`
   * again. `call` takes a request such as `GET /subjects`.
   */
  async start(startService, configs = {}, host = `service-${this.#processes.length}`) {
    const process = this.process(host)
    const logs: string[] = []
    const entries = Object.entries({ 'host.name': host, ...configs })
    const context = {
      config: new ServiceConfig(entries.map(([name, value]) => [name, String(value)])),
      log: recordingLog(logs),
      world: process.world,
      connection: this.connection,
    }

    const service = await this.run(startService(context))
    const close = () => this.run(service.close())
    const { url, failure } = service
    return { ...process, url, failure, logs, call: this.httpClient(url), close, [Symbol.asyncDispose]: close }
  }

  /** A process without a service, for testing a part that takes a world. */
  process(host: string) {
    const places = new Map()
    const placeIn = (simulation) => {
      if (!places.has(simulation)) {
        const incarnation = { host, source: simulation.queue.source(host) }
        const clocks = simulation.clocksOf(incarnation.source)
        const random = simulation.random.stream(`${host}-${this.#processes.length}`)
        places.set(simulation, {
          incarnation,
          ...clocks,
          random,
          network: simulation.network.of(incarnation),
        })
      }
      return places.get(simulation)
    }
    const { clock, calendar, random, network } = placeIn(this.#simulations.get('kafka'))

    const world: ServiceWorld = {
      clock,
      calendar,
      random,
      http: virtualHttpClient(network, clock),
      connect: (options, remedies) => {
        const simulation = this.#simulations.get(options.bootstrap[0].split(':')[0])
        if (simulation === undefined) return new Cluster({ clock, random, network }, options, remedies)
        const bootstrap = simulation.nodes.map((node) => `${node.host}:${CLIENT_PORT}`)
        return new Cluster({ ...placeIn(simulation), tls: this.tls }, { ...options, bootstrap }, remedies)
      },
      async listen(app, _host, port) {
        app.addHook('onClose', () => served.close())
        await app.ready()
        const served = await serveVirtually(network, app.server, port)
        return served.port
      },
    }

    const faults = this.#faultsOf(host, places)
    /** Kills it, and keeps no reference to it. */
    const discard = () => {
      faults.kill()
      this.#processes.splice(this.#processes.indexOf(process), 1)
    }
    const process = { host, world, network, ...faults, discard }
    this.#processes.push(process)
    return process
  }

  #faultsOf(host: string, places) {
    return {
      /** Like SIGKILL: its connections are reset, and its timers never fire. */
      kill() {
        for (const [simulation, { incarnation, end }] of places) {
          simulation.network.end(incarnation)
          incarnation.source.end()
          end()
        }
      },
      /** Like SIGSTOP for `ms`. */
      freeze(ms: number) {
        for (const [{ queue }, { incarnation }] of places) incarnation.source.freeze(queue.nowMs + ms)
      },
      /** Holds all packets to and from these hosts until `heal`. By default they are all but the test's. `brokers` stands for the nodes. */
      cutOff: (...others: string[]) => {
        const named =
          others.length > 0 ? others : ['brokers', ...this.#processes.slice(1).map((one) => one.host)]
        for (const { links, nodes } of this.#simulations.values())
          for (const other of named.flatMap((name) =>
            name === 'brokers' ? nodes.map((node) => node.host) : name,
          )) {
            links.cut(host, other)
            links.cut(other, host)
          }
      },
    }
  }

  heal() {
    for (const { links } of this.#simulations.values()) links.heal()
  }

  /** Kills everything. An instance that holds real files should be closed first. */
  async [Symbol.asyncDispose]() {
    for (const process of this.#processes) process.kill()
    for (const { nodes } of this.#simulations.values()) for (const node of nodes) node.kill()
  }
}

/** Takes the options of `startSimulation`. */
export function startVirtual(options = {}, extensions = {}) {
  return new VirtualServices(extensions).open(options)
}
