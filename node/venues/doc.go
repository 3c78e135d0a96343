// Package venues queries public exchanges for prices in US dollars. It has one adapter for each
// exchange's ticker, and one for a plain price server such as the testnet's.
//
// [Venue.Quote] returns either an error or a positive price for the requested asset that is at most
// a minute old. Prices are parsed as decimals, never as floating point. The caller combines the
// quotes of several venues.
//
// The time of a quote depends on the venue. Coinbase Exchange reports the time of its last trade.
// Bitstamp, Crypto.com Exchange and the price server report their own clock. The tickers of
// Bitfinex, Gemini and Kraken contain no time for the price, so the package uses the response's
// Date header, or the time of the request if there is none.
//
// Markets quoted in USDT are not used. Converting them would require a price for USDT, and each
// asset has at least four venues that quote it in dollars.
package venues
