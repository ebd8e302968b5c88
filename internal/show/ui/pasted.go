package ui

import (
	"net/http"
	"os"
)

// removePasted takes the pasted text out of every slot of a form. There is one box, so a new text replaces the old one.
func (s *Server) removePasted(form formValues) {
	for _, slot := range form.uploadSlots() {
		for _, id := range form.uploadIDs(slot) {
			if file, _ := s.uploads.get(id); file.pasteID != "" {
				s.removeUpload(form, slot, id)
			}
		}
	}
}

// handleLoadPasted sends a pasted text, so that the box can show it again. Any other id gets an empty body.
func (s *Server) handleLoadPasted(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if file, _ := s.uploads.get(r.PathValue("id")); file.pasteID != "" {
		text, _ := os.ReadFile(file.path) // a text that was deleted meanwhile is shown as missing
		w.Write(text)
	}
}
