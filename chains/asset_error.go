package chains

// AssetError reports that the chain contradicts the listing of an asset, so that the adapter cannot
// handle the asset. Its text contains nothing about the endpoint and may be shown to anyone.
type AssetError struct {
	Asset  string
	Reason string
}

func (e *AssetError) Error() string { return "asset " + e.Asset + " is not usable: " + e.Reason }
