/** Runs one instance of the workload, in a process or in a worker thread. It reports its events, and stops on any message. */
import { parentPort, workerData } from 'node:worker_threads'
import { Streams } from '../../../src/streams/index.ts'
import { topology } from './workload.ts'

const report = (event) => (parentPort === null ? process.send(event) : parentPort.postMessage(event))
const streams = new Streams(topology(), { ...(workerData ?? JSON.parse(process.argv[2])), onEvent: report })
const parent = parentPort ?? process
const stop = () => void streams.close()
parent.once('message', stop).once('disconnect', stop)
await streams.run()
parent.off('message', stop).off('disconnect', stop)
