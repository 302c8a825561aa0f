/** What the programs share. Each reports its observations, which must not depend on the library, and then ends by itself. */
const { writeFileSync } = require('node:fs')
const { setTimeout } = require('node:timers/promises')

const { BROKERS, RESULT_FILE } = process.env

exports.brokers = BROKERS.split(',')

/** The runner limits the time. */
exports.until = async (condition) => {
  while (!(await condition())) await setTimeout(20)
}

exports.report = async (program) => writeFileSync(RESULT_FILE, JSON.stringify(await program()))
