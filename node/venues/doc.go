// Package venues queries public exchanges for prices in US dollars. It has one adapter for each
// exchange's ticker, and one for a plain price server such as the testnet's.
//
// [Venue.Quote] returns either an error or a positive price for the requested asset that is at most
// a minute old. Prices are parsed as decimals, never as floating point. The caller combines the
// quotes of several venues.
//
// The time of a quote depends on the venue. Bitstamp, Crypto.com Exchange and the price server report
// their own clock. The tickers of Bitfinex, Coinbase Exchange, Gemini and Kraken contain no time for
// the order book, so the package uses the response's Date header, or the time of the request if there
// is none. A cache's Age header makes that time earlier. Coinbase Exchange also reports when the last
// trade was, and a market without a trade for 15 minutes counts as halted.
//
// A venue with a low rate limit is asked for the same URL at most once in an interval, and its last
// response is reused in between, with its original time. After HTTP 429, a venue is not asked for
// as long as its Retry-After header says.
//
// Markets quoted in USDT are not used. Converting them would require a price for USDT, and each
// asset has at least four venues that quote it in dollars.
package venues
