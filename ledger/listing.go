package ledger

// list works out the listing in force.
func (s *State) list() {
	s.Listing, s.grammar = s.Genesis.Listing(), nil
	if s.Added != nil {
		s.Listing = s.Listing.With(s.Added.Chains, s.Added.Assets)
		for i := range s.Chains { // of a list of its own
			s.Chains[i].Taproot = s.Chains[i].Taproot || s.Added.Taproot && s.Chains[i].Name == Bitcoin
		}
	}
}
