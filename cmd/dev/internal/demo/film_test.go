package demo

import (
	"encoding/xml"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A program that cannot play the film must show its end, and nothing of the rest.
func TestFilm_ShowsItsEndWithoutAnimation(t *testing.T) {
	var f film
	for n, text := range []string{"forms", "forms", "is upgraded <3.7>"} {
		f.shots = append(f.shots, shot{time.Duration(n) * time.Minute, []line{{{plain, "etcd-appliance"}}, {{bold, "it"}, {good, "  " + text}}}})
	}
	var svg struct {
		Text []struct {
			Display string `xml:"display,attr"`
			Span    []struct {
				X    string `xml:"x,attr"`
				Text string `xml:",chardata"`
			} `xml:"tspan"`
			Set struct {
				Begin string `xml:"begin,attr"`
				Dur   string `xml:"dur,attr"`
			} `xml:"set"`
		} `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(f.String()), &svg); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, text := range svg.Text {
		spans := text.Span[len(text.Span)-1]
		got = append(got, strings.Join([]string{spans.X, spans.Text, text.Display, text.Set.Begin, text.Set.Dur}, "|"))
	}
	want := []string{"18|etcd-appliance|||", "52|forms|none|f.begin+0.0s|30.0s", "52|is upgraded <3.7>||f.begin|30.0s"}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("the film has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestFilm_ShowsEachLineUntilTheNextOneBegins(t *testing.T) {
	var f film
	for n := range 8 { // a seventh of the film is no multiple of 0.1 s
		f.shots = append(f.shots, shot{time.Duration(n) * time.Second, []line{{{plain, strconv.Itoa(n)}}}})
	}
	var end time.Duration
	for _, m := range regexp.MustCompile(`begin="f.begin\+(\S+)" dur="(\S+)"`).FindAllStringSubmatch(f.String(), -1) {
		if begin, _ := time.ParseDuration(m[1]); begin != end {
			t.Errorf("a line begins at %s, and the one before ends at %s", begin, end)
		}
		lasts, _ := time.ParseDuration(m[2])
		end += lasts
	}
	if end != filmLength {
		t.Errorf("the lines end at %s, want %s", end, filmLength)
	}
}
