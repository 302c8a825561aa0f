/** Applications import this file to wrap the default `socketFactory`. */
const { openSocket } = require('../../dist/internal.js')

module.exports = () => openSocket
